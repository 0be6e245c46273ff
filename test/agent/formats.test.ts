import { expect, it } from 'vitest';
import { metricsToJson } from '../../src/agent/metrics/routes.ts';
import { beginningOf } from '../../src/agent/view/text.ts';

it("Consul's form of a histogram has one entry for each set of labels", () => {
  const series = (service: string, sum: number, count: number) => [
    { suffix: '_bucket' as const, labels: { service, le: '+Inf' }, value: count },
    { suffix: '_sum' as const, labels: { service }, value: sum },
    { suffix: '_count' as const, labels: { service }, value: count },
  ];
  const samples = [...series('web', 3, 2), ...series('db', 0, 0)];
  expect(metricsToJson([{ name: 'seconds', type: 'histogram', help: '', samples }], new Date(0))).toMatchObject({
    Samples: [
      { Name: 'seconds', Count: 2, Sum: 3, Mean: 1.5, Labels: { service: 'web' } },
      { Name: 'seconds', Count: 0, Sum: 0, Mean: 0, Labels: { service: 'db' } },
    ],
  });
});

it('the beginning of a long value ends with a whole character', () => {
  expect(beginningOf(Buffer.from('€'.repeat(100)))).toBe('€'.repeat(66));
});
