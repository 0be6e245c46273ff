import { expect, test } from 'vitest';
import { MAPS_MAX } from '../../../src/extensions/metrics/cluster.ts';
import { metricsText } from '../../../src/extensions/metrics/index.ts';
import { histogram, metricsToText } from '../../../src/extensions/metrics/metric.ts';
import { LONG } from '../../helpers/long.ts';
import { joined } from '../../helpers/simulations.ts';

/** Values by name and labels, as a scraper reads them. */
function parse(text: string): Map<string, number> {
  const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  return new Map(
    lines.map((line) => [line.slice(0, line.lastIndexOf(' ')), Number(line.slice(line.lastIndexOf(' ')))]),
  );
}

test('the metrics of a node say how many members it knows and how fast they answer', async () => {
  const sim = joined(5, { seed: 3 }, 20_000);
  sim.crash('n4');
  sim.until(() => sim.cluster('n0').member('n4')?.status === 'dead', 60_000);
  // The others hear of it.
  sim.run(10_000);
  const values = parse(await metricsText(sim.cluster('n0')));
  const others = parse(await metricsText(sim.cluster('n1')));
  expect(values.get('hearsay_members_checksum')).toBeGreaterThan(0);
  expect(values.get('hearsay_members_checksum')).toBe(others.get('hearsay_members_checksum'));
  expect(values.get('hearsay_members{status="alive"}')).toBe(4);
  expect(values.get('hearsay_members{status="dead"}')).toBe(1);
  expect(values.get('hearsay_member_events_total{event="dead"}')).toBe(1);
  const answered = values.get('hearsay_probes_total{outcome="answered"}');
  expect(answered).toBeGreaterThan(10);
  expect(values.get('hearsay_probe_rtt_seconds_count')).toBe(answered);
  expect(values.get('hearsay_probe_rtt_seconds_bucket{le="+Inf"}')).toBe(answered);
});

test('no metric has the name of a member as a label', async () => {
  const sim = joined(3, { seed: 3 }, 10_000);
  expect(await metricsText(sim.cluster('n0'))).not.toMatch(/"n[0-2]"/);
});

test('the metrics of a map say how large it is, and reach 1 where writes fail', async () => {
  const sim = joined(2, { seed: 3 }, 1000);
  const limits = { records: 4, ownRecords: 2, totalBytes: 1000 };
  const [map, replica] = ['n0', 'n1'].map((name) => sim.cluster(name).map('carts', { limits }));
  const read = async (name) => {
    const values = parse(await metricsText(sim.cluster(name)));
    const ratios = Object.keys(limits).map((limit) => `limit_ratio{map="carts",limit="${limit}"}`);
    return ['values{map="carts"}', 'tombstones{map="carts"}', ...ratios].map((one) => values.get(`hearsay_map_${one}`));
  };
  for (const key of ['a', 'b', 'c']) map.set(key, 'x'.repeat(100));
  map.own.set('d', '');
  map.delete('c');
  expect(await read('n0')).toEqual([3, 1, 0.75, 0.5, expect.closeTo(0.25, 1)]);
  map.set('e', '');
  await sim.runAsync(2000);
  expect(await read('n1')).toEqual([4, expect.any(Number), 1, 0, (await read('n0'))[4]]);
  expect(() => replica.set('f', '')).toThrow('records: expected at most 4');
});

test('among too many maps, the fullest have metrics', LONG, async () => {
  const cluster = joined(1, { seed: 3 }, 0).cluster('n0');
  for (let i = 0; i < MAPS_MAX; i++) cluster.map(`tenant-${i}`);
  cluster.map('last').set('a', '');
  const names = [...parse(await metricsText(cluster)).keys()].filter((name) => name.startsWith('hearsay_map_values'));
  expect([names.length, names[0]]).toEqual([MAPS_MAX, 'hearsay_map_values{map="last"}']);
});

test('a histogram counts each bucket together with all smaller ones', () => {
  const { samples } = histogram('x_seconds', '', [0.1, 1], [3, 2, 1], 4.5);
  expect(samples.map(({ suffix, labels, value }) => [suffix, labels['le'], value])).toEqual([
    ['_bucket', '0.1', 3],
    ['_bucket', '1', 5],
    ['_bucket', '+Inf', 6],
    ['_sum', undefined, 4.5],
    ['_count', undefined, 6],
  ]);
});

test('quotes, backslashes and line ends in labels and help are escaped', () => {
  const sample = { labels: { why: 'a "b"\\\nc' }, value: 1 };
  expect(metricsToText([{ name: 'x', type: 'gauge', help: 'one\ntwo\\', samples: [sample] }])).toBe(
    '# HELP x one\\ntwo\\\\\n# TYPE x gauge\nx{why="a \\"b\\"\\\\\\nc"} 1\n',
  );
});
