import { expect, test } from 'vitest';
import { HostNames } from '../../../src/features/registry/host-names.ts';

test('the load balancers of services that have ended are forgotten, and the others are kept', () => {
  const living = new Set(['web']);
  const open = (name) => ({ candidates: () => (living.has(name) ? [name] : []) });
  const names = new HostNames({ spellingsOf: (name) => [name] }, open);
  const upstreamOf = (name) => names.upstream(`${name}.service.hearsay`);
  const web = upstreamOf('web');
  const ended = Array.from({ length: 100 }, (_, i) => {
    living.add(`job-${i}`);
    const upstream = upstreamOf(`job-${i}`);
    living.delete(`job-${i}`);
    return upstream;
  });
  expect(ended.filter((upstream, i) => upstream === upstreamOf(`job-${i}`)).length).toBeLessThanOrEqual(1);
  expect(upstreamOf('web')).toBe(web);
});
