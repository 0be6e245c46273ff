import { describe, expect, test } from 'vitest';
import { bench, GO_PEER, QUICK, unique, until } from '../../helpers/harness.ts';
import { SOON_MS } from '../pairs.ts';
import { type Peer, sees } from '../peer.ts';
import { message, RawSocket, TYPE } from '../raw-packets.ts';

const nodes = bench();

/** Three memberlist processes, and one of ours that has joined them and crashed. */
async function crashedAmongThem(): Promise<{ pool: readonly Peer[]; name: string; seeds: readonly string[] }> {
  const first = await nodes.go({ ...QUICK, name: unique('a') });
  const seeds = [first.address];
  const pool = [
    first,
    await nodes.go({ ...QUICK, name: unique('b'), seeds }),
    await nodes.go({ ...QUICK, name: unique('c'), seeds }),
  ];
  const name = unique('service');
  const ours = await nodes.ours({ ...QUICK, name, seeds });
  await Promise.all(pool.map((peer) => sees(peer, 'join', name, SOON_MS)));
  await ours.kill();
  return { pool, name, seeds };
}

async function addressesOf(name: string, pool: readonly Peer[]): Promise<(string | undefined)[]> {
  const tables = await Promise.all(pool.map((peer) => peer.members()));
  return tables.map((members) => members.find((member) => member.name === name)?.address);
}

describe.runIf(GO_PEER !== '')('memberlist: a process of ours that crashed', () => {
  test('is seen at its new address when it comes back at once', async () => {
    const { pool, name, seeds } = await crashedAmongThem();
    const { address } = await nodes.ours({ ...QUICK, name, seeds });
    await until('all see it at its new address', SOON_MS, async () =>
      (await addressesOf(name, pool)).every((seen) => seen === address),
    );
  });

  test('is seen at its new address when they declare it dead while it probes its old address', async () => {
    // Nobody probes in time to notice the crash, so the test decides when the death is declared.
    const settings = { ...QUICK, probeIntervalMs: 600_000, probeTimeoutMs: 1000, compression: false };
    const other = await nodes.go({ ...settings, name: unique('a') });
    const service = { ...settings, name: unique('service'), seeds: [other.address] };
    const crashed = await nodes.ours(service);
    await crashed.kill();
    const old = await RawSocket.open(Number(crashed.address.split(':')[1]));
    nodes.cleanup.add(() => old.close());
    const Incarnation = await other.incarnation(service.name);

    const starting = nodes.ours(service);
    await old.next(TYPE.ping, SOON_MS);
    old.send(other.address, message(TYPE.dead, { Incarnation, Node: service.name, From: other.name }));
    await sees(other, 'dead', service.name, SOON_MS);
    const { address } = await starting;
    expect(await addressesOf(service.name, [other])).toEqual([address]);
  });

  test('is seen at its new address when it comes back after they declared it dead', async () => {
    const { pool, name, seeds } = await crashedAmongThem();
    await Promise.all(pool.map((peer) => sees(peer, 'dead', name, 20_000)));
    const { address } = await nodes.ours({ ...QUICK, name, seeds });
    await until('all see it at its new address', SOON_MS, async () =>
      (await addressesOf(name, pool)).every((seen) => seen === address),
    );
    expect(await addressesOf(name, pool)).toEqual([address, address, address]);
  });
});
