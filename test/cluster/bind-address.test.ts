// @module-tag long
import { networkInterfaces } from 'node:os';
import { describe, expect, it, vi } from 'vitest';
import { bindCandidates, hasLocalSeeds, isSelf } from '../../src/cluster/input/advertise.ts';
import { findSeeds } from '../../src/cluster/input/find-seeds.ts';
import { resolveOptions } from '../../src/cluster/input/resolve-options.ts';
import { knowsOtherMachines } from '../../src/cluster/runtime/open-transport.ts';
import { formatAddress, isLoopback } from '../../src/core/util/address.ts';
import { parseAddress } from '../../src/core/util/parse-address.ts';
import { Cluster, FaultyNetwork, FaultyTransport, NetTransport, partition } from '../../src/index.ts';
import { startNode, untilMembers } from '../helpers/clusters.ts';
import { AWAITS_PORTS, freeAddress, holdDefaultPorts, occupy } from '../helpers/servers.ts';

const NOT_SELF = (): boolean => false;

describe('a node without `bind`', () => {
  it('a node without `bind` stays on loopback when all its seeds are on this machine', () => {
    const isLocal = (seeds: readonly string[], advertise?: { host: string; port: number }) =>
      hasLocalSeeds({ seeds, advertise });
    expect(isLocal(['127.0.0.1', 'localhost:7950'])).toBe(true);
    expect(isLocal([])).toBe(false);
    expect(isLocal(['127.0.0.1', '10.0.0.1'])).toBe(false);
    expect(isLocal(['127.0.0.1'], { host: '10.0.0.1', port: 0 })).toBe(false);
  });

  it('a node without `bind` tries the next ports one after the other, and in the end any port', () => {
    const ports = [...Array.from({ length: 256 }, (_, i) => 7946 + i), 0];
    expect(bindCandidates(undefined, '127.0.0.1')).toEqual(ports.map((port) => ({ host: '127.0.0.1', port })));
    expect(bindCandidates(undefined, '0.0.0.0')).toEqual(ports.map((port) => ({ host: '0.0.0.0', port })));
  });

  it('the 17th node of a machine takes port 7962', AWAITS_PORTS, async () => {
    await holdDefaultPorts();
    for (let port = 7946; port < 7962; port++) await occupy(port, '127.0.0.1');
    const seed = await startNode('seed');
    const { self } = await startNode('17th', { bind: undefined, seeds: [seed.self.address] });
    expect(self.address).toBe('127.0.0.1:7962');
  });

  it('on Windows, where a bind could succeed beside it, a node passes over a port in use', AWAITS_PORTS, async () => {
    await holdDefaultPorts();
    await occupy(7946, '127.0.0.1');
    const binds = vi.spyOn(NetTransport.prototype, 'start');
    vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
    const { self } = await startNode('second', { bind: undefined, thread: 'inline', backend: 'js' }, Cluster);
    expect([self.port, binds.mock.calls.length]).toEqual([7947, 1]);
  });

  it('a node without `bind` asks its neighbour whether the cluster has other machines, and stays unknown to it', async () => {
    const keys = ['AAECAwQFBgcICQoLDA0ODw=='];
    const ask = (seed: string) => knowsOtherMachines(resolveOptions({ name: 'asker', seeds: [seed], keys }).settings);
    const network = new FaultyNetwork(1);
    network.add(partition(({ ip }) => isLoopback(ip)));
    const transport = new FaultyTransport(new NetTransport({ bind: parseAddress(await freeAddress()) }), network);
    const local = await startNode('local', { keys, transport, bind: undefined, thread: 'inline' });
    expect(await ask(local.self.address)).toBe(false);
    await startNode('agent', { keys, advertise: '192.0.2.7:7946', seeds: [local.self.address] });
    await untilMembers(local, (members) => members.length === 2);
    expect(await ask(local.self.address)).toBe(true);
    expect(local.member('asker')).toBeUndefined();
    const { address } = local.self;
    await local.stop();
    expect(await ask(address)).toBe(false);
  });
});

describe('the addresses of seeds', () => {
  it('a seed without a port has port 7946', async () => {
    const { others } = await findSeeds(['192.0.2.1', '192.0.2.2:7000', '2001:db8::1'], NOT_SELF);
    expect(others.map(formatAddress)).toEqual(['192.0.2.1:7946', '192.0.2.2:7000', '[2001:db8::1]:7946']);
  });

  it('a seed on this machine without a port also stands for the next ports', async () => {
    const near = (await findSeeds(['127.0.0.1'], NOT_SELF)).neighbours.map(formatAddress);
    expect(near).toEqual(Array.from({ length: 15 }, (_, i) => `127.0.0.1:${7947 + i}`));
    expect((await findSeeds(['127.0.0.1:7946', '192.0.2.1'], NOT_SELF)).neighbours).toEqual([]);
  });

  it('a node leaves out its own address among the seeds, however it is written', async () => {
    const bound = parseAddress('0.0.0.0:7947');
    const own = Object.values(networkInterfaces())
      .flatMap((entries) => (entries ?? []).map(({ address }) => address))
      .filter((address) => !address.startsWith('fe80:'));
    const seeds = ['127.0.0.1', ...own].map((ip) => (ip.includes(':') ? `[${ip}]:7947` : `${ip}:7947`));
    const found = await findSeeds(seeds, (address) => isSelf(address, bound, parseAddress('10.0.0.1:7947')));
    expect(found).toMatchObject({ others: [], found: new Set(seeds).size, problems: [] });
  });
});
