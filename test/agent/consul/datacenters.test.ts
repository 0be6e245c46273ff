// @module-tag long
import { expect, test, vi } from 'vitest';
import type { Network } from '../../../src/agent/view/messages.ts';
import { startNode } from '../../helpers/clusters.ts';
import { serve } from '../api/serve.ts';
import { ask } from '../http/client.ts';

test('the datacenters of Consul are the zones of the cluster, and one without a zone is in dc1', async () => {
  const north = await startNode('a', { zone: 'north' });
  const south = await startNode('b', { seeds: [north.self.address], zone: 'south' });
  const server = await serve(north);
  await south.registry().register({ name: 'web', port: 80 });
  await north.registry().ready('web');
  const read = async (path: string): Promise<unknown> => JSON.parse((await ask(server, path)).text);
  expect(await read('/v1/catalog/datacenters')).toEqual(['north', 'south']);
  expect(await read('/v1/catalog/service/web')).toMatchObject([{ Node: 'b', Datacenter: 'south' }]);
  expect(await read('/v1/catalog/service/web?dc=north')).toEqual([]);
  expect(await read('/v1/catalog/services?dc=south')).toEqual({ web: [] });
  expect(await read('/v1/catalog/nodes?dc=south')).toMatchObject([{ Node: 'b' }]);
  expect(await read('/v1/agent/self')).toMatchObject({ Config: { Datacenter: 'north', NodeName: 'a' } });
  // Both are relays, and measure the line. It lags until a comparison after the join has found equal lists.
  const network = await vi.waitFor(async () => {
    const metrics = (await ask(server, '/metrics')).text;
    expect(metrics).toMatch(/hearsay_zone_round_trip_seconds\{zone="south"\} 0/);
    expect(metrics).toContain('hearsay_zone_reachable{zone="south"} 1\n');
    expect(metrics).toContain('hearsay_zone_lag_seconds{zone="south"} 0\n');
    expect(metrics).toMatch(/hearsay_zone_sent_bytes_total\{zone="south"\} [1-9]/);
    const answer = (await read('/v1/hearsay/network')) as Network;
    expect(answer).toMatchObject({ zones: ['north', 'south'], lost: [], lines: [{ zone: 'south', lagMs: 0 }] });
    return answer;
  }, 30_000);
  expect(network.trips[0]?.[1]).toBe(network.trips[1]?.[0]);
  expect(network.trips[0]?.[1]).toBeGreaterThanOrEqual(0);
  const { Stats } = (await read('/v1/agent/self')) as { Stats: { zones: object } };
  expect(Stats.zones).toEqual({
    north: '1 member, this agent is here',
    south: expect.stringMatching(/^1 member, \d+ ms away$/),
  });
  const lone = await serve(await startNode('c'));
  expect((await ask(lone, '/v1/catalog/datacenters')).text).toBe('["dc1"]');
});
