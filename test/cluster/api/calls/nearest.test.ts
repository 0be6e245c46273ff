// Round trips between real members, one of which is on a slow link.
import { expect, it } from 'vitest';
import { Cluster, FaultyNetwork, FaultyTransport, NetTransport, parseAddress } from '../../../../src/index.ts';
import { TIMEOUT_MS } from '../../../helpers/clusters.ts';
import { LONG } from '../../../helpers/long.ts';

it('members find out which others are near and which are far', LONG, async () => {
  const network = new FaultyNetwork(1);
  const start = (name: string, seeds: readonly string[]): Promise<Cluster> =>
    Cluster.start({
      name,
      seeds,
      thread: 'inline',
      tuning: { probeIntervalMs: 400, probeTimeoutMs: 350 },
      transport: new FaultyTransport(new NetTransport({ bind: parseAddress('127.0.0.1:0') }), network),
    });
  await using here = await start('here', []);
  await using far = await start('far', [here.self.address]);
  await using near = await start('near', [here.self.address]);
  const { port } = parseAddress(far.self.address);
  network.add(({ from, to, kind }) =>
    kind === 'packet' && (from.port === port || to.port === port) ? { delayMs: 80 } : undefined,
  );
  const timeout = TIMEOUT_MS;
  await expect.poll(() => here.rtt(far.name), { timeout }).toBeGreaterThan(120);
  await expect.poll(() => here.rtt(near.name, far.name), { timeout }).toBeGreaterThan(100);
  await expect.poll(async () => (await here.nearest(1))[0]?.name, { timeout }).toBe('near');
});
