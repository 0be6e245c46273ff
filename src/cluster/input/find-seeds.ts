import type { JoinProblem, ResolvedSeeds } from '../../core/driver/seed-watch.ts';
import { type Address, formatAddress } from '../../core/util/address.ts';
import type { SeedLookup, SourceResult } from '../seeds/lookup.ts';
import { isSource } from '../seeds/prefixes.ts';
import { isOwnIp } from './advertise.ts';
import { isLoopbackHost } from './loopback-only.ts';
import { DEFAULT_PORT, LOCAL_PORTS, parseHostPort, resolveHost } from './resolve.ts';

/** A node takes the lowest free port, so the first few are enough to find the others on its machine. */
const NEIGHBOUR_PORTS = LOCAL_PORTS.slice(0, 16);

/**
 * Finds the addresses of seeds. A host name gives all its A and AAAA records, because an orchestrator's headless
 * service has one record for each member.
 *
 * A seed without a port is tried at 7946 and at `ownPort`. If such a seed is on this machine, the ports after 7946 are
 * tried too, because additional processes on a machine bind to them. So when the process on 7946 restarts, it finds
 * those other processes again.
 */
export async function findSeeds(
  seeds: readonly string[],
  isSelf: (address: Address) => boolean,
  ownPort = DEFAULT_PORT,
  lookUp?: SeedLookup,
): Promise<Required<ResolvedSeeds>> {
  const wanted = new Map<string, Address>();
  const neighbours = new Map<string, Address>();
  const listed = await expandSeeds(seeds, lookUp);
  const problems = [...listed.problems];
  for (const result of await Promise.allSettled(listed.seeds.map(resolveSeed))) {
    if (result.status === 'rejected') problems.push((result.reason as Error).message);
    for (const { ip, port } of result.status === 'fulfilled' ? result.value : []) {
      const address = { ip, port: port || DEFAULT_PORT };
      wanted.set(formatAddress(address), address);
      if (port !== 0) continue;
      for (const near of isOwnIp(ip) ? [ownPort, ...NEIGHBOUR_PORTS] : [ownPort])
        neighbours.set(formatAddress({ ip, port: near }), { ip, port: near });
    }
  }
  const others = [...wanted.values()].filter((address) => !isSelf(address));
  return {
    others,
    neighbours: [...neighbours].flatMap(([key, address]) => (wanted.has(key) || isSelf(address) ? [] : [address])),
    found: wanted.size,
    problems,
  };
}

/**
 * A loopback seed without a port stands for whichever members run on this machine, so another cluster may have its
 * address. Returns the problems of the other seeds.
 */
export async function withoutStrangers(
  problems: readonly JoinProblem[],
  seeds: readonly string[],
): Promise<JoinProblem[]> {
  const local = seeds.filter((seed) => {
    const parsed = isSource(seed) ? undefined : parseHostPort(seed, 0, 'seeds');
    return parsed?.port === 0 && isLoopbackHost(parsed.host);
  });
  const addresses = (await findSeeds(local, () => false)).others.map(formatAddress);
  return problems.filter(({ at = '' }) => !addresses.includes(at));
}

/** The addresses of one seed, with port 0 when it names none. Rejects with ERR_RESOLVE_FAILED. */
export async function resolveSeed(seed: string): Promise<Address[]> {
  const { host, port } = parseHostPort(seed, 0, 'seeds');
  return (await resolveHost(host, 'seeds')).map((ip) => ({ ip, port }));
}

/**
 * Returns the seeds, with each source (such as `dns+host` or `k8s=web`) replaced by the addresses that it lists now.
 */
export async function expandSeeds(seeds: readonly string[], lookUp: SeedLookup | undefined): Promise<SourceResult> {
  const results = await Promise.all(
    seeds.map((seed) => (lookUp && isSource(seed) ? lookUp(seed) : { seeds: [seed], problems: [] })),
  );
  return { seeds: results.flatMap((one) => one.seeds), problems: results.flatMap((one) => one.problems) };
}
