import { createSocket } from 'node:dgram';
import { connect } from 'node:net';
import type { LeaseOffload } from '../../core/transport/lease-offload.ts';
import { nativeUdp } from '../../core/transport/native.ts';
import { NetTransport } from '../../core/transport/net-transport.ts';
import { TcpEndpoint } from '../../core/transport/tcp.ts';
import type { StreamConnection, Transport, TransportHandlers, TransportStats } from '../../core/transport/transport.ts';
import { type Address, formatAddress, isLoopback, parseIp, plainIp, socketHost } from '../../core/util/address.ts';
import { resultWithin } from '../../core/util/deadline.ts';
import { invalidConfig } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { systemClock } from '../bridge/system-clock.ts';
import { bindCandidates, hasLocalSeeds, hasOnlyV6 } from '../input/advertise.ts';
import { streamTimeoutMs } from '../input/engine-options.ts';
import { expandSeeds, findSeeds, resolveSeed } from '../input/find-seeds.ts';
import { loopbackFor, needsKey } from '../input/loopback-only.ts';
import { ANY_HOST, DEFAULT_PORT, type HostPort, resolveHost } from '../input/resolve.ts';
import type { RuntimeHooks, RuntimeSettings } from '../options.ts';
import type { SeedLookup } from '../seeds/lookup.ts';
import { isSource } from '../seeds/prefixes.ts';
import { readMemberList } from './member-list.ts';

export interface OpenTransport {
  readonly transport: Transport;
  readonly packets: 'dgram' | 'batched' | 'custom';
  readonly bound: Address;
  /** Our source address on the route to the seeds; undefined if it was not looked up or could not be found. */
  readonly routed?: Uint8Array | undefined;
}

/** Time limit for the answer of a node on this machine, ms. */
const ANSWER_MS = 1000;

/**
 * How long start() waits for the host names of the seeds to resolve, ms. After that, it chooses the node's address
 * without those seeds.
 */
const RESOLVE_MS = 3000;

/** Maximum number of addresses that are tried per seed source. Each try opens a socket. */
const TRIED_MAX = 8;

/** The result of looking up the route to the seeds in the operating system's routing table. */
interface Route {
  /** Our source address on that route; undefined when no seed on another machine has a route. */
  readonly ip: Uint8Array | undefined;
  /** True when the chosen seed can be reached only over IPv6. */
  readonly needsV6: boolean;
}

const NO_ROUTE: Route = { ip: undefined, needsV6: false };

/**
 * Finds the address from which this machine sends to its seeds. All seeds are tried concurrently, and the first route
 * that is found wins. For each seed, IPv4 is tried before IPv6. Without `mayUseV6`, only IPv4 is tried.
 */
async function routeToSeeds(seeds: readonly string[], mayUseV6: boolean, lookUp?: SeedLookup): Promise<Route> {
  if (seeds.length === 0) return NO_ROUTE;
  let local = NO_ROUTE;
  const routeTo = async (seed: string): Promise<Route> => {
    const ips = (await resolveSeed(seed)).map(({ ip }) => plainIp(ip));
    for (const length of mayUseV6 ? [4, 16] : [4]) {
      const to = ips.find((ip) => ip.length === length);
      const ip = to && (await sourceFor(to));
      if (ip === undefined) continue;
      if (!isLoopback(ip)) return { ip, needsV6: length === 16 };
      // This seed is on loopback. Other machines cannot use our source address for it, so keep only its IP version.
      local = { ip: undefined, needsV6: length === 16 };
      break;
    }
    throw new Error(`no route to ${seed}`);
  };
  const routeToAny = async (seed: string) =>
    Promise.any((await expandSeeds([seed], lookUp)).seeds.slice(0, TRIED_MAX).map(routeTo));
  const first = Promise.any(seeds.map(routeToAny)).catch(() => undefined);
  return (await resultWithin(systemClock(false, false), RESOLVE_MS, first, undefined)) ?? local;
}

/**
 * The source address of packets to an IP; undefined without a route. Connecting a UDP socket sends nothing.
 */
function sourceFor(to: Uint8Array): Promise<Uint8Array | undefined> {
  return new Promise((resolve) => {
    const socket = createSocket(to.length === 4 ? 'udp4' : 'udp6');
    const end = (error?: Error): void => {
      resolve(error ? undefined : parseIp(socket.address().address));
      socket.close();
    };
    socket.once('error', end);
    socket.connect(DEFAULT_PORT, socketHost(to), end);
  });
}

/**
 * Keeps the transport of a member without a key on loopback. Heartbeats and leases that the addon sends do not pass
 * through here. They go only to members, and the engine admits none with another address.
 */
class LoopbackTransport implements Transport {
  readonly #inner: Transport & Partial<NetTransport>;
  #handlers: TransportHandlers | undefined;

  constructor(inner: Transport) {
    this.#inner = inner;
  }

  get stats(): TransportStats {
    return this.#inner.stats;
  }

  get leaseOffload(): LeaseOffload | undefined {
    return this.#inner.leaseOffload;
  }

  async start(handlers: TransportHandlers): Promise<Address> {
    this.#handlers = handlers;
    const bound = await this.#inner.start(handlers);
    if (isLoopback(bound.ip)) return bound;
    // Closing begins in this turn, because the handlers have no engine yet.
    await this.#inner.close();
    throw invalidConfig(needsKey(`transport: it listens on ${formatAddress(bound)}`));
  }

  send(to: Address, bytes: Uint8Array): void {
    if (isLoopback(to.ip)) this.#inner.send(to, bytes);
    else this.#handlers?.fault?.(refusal(to));
  }

  connect(to: Address, timeoutMs: number): Promise<StreamConnection> {
    return isLoopback(to.ip) ? this.#inner.connect(to, timeoutMs) : Promise.reject(refusal(to));
  }

  keepHeartbeats(...args: Parameters<NetTransport['keepHeartbeats']>): void {
    this.#inner.keepHeartbeats?.(...args);
  }

  flush(): void {
    this.#inner.flush();
  }

  close(): Promise<void> {
    return this.#inner.close();
  }
}

function refusal(to: Address): HearsayError {
  return new HearsayError('ERR_STREAM_FAILED', needsKey(`${formatAddress(to)} is not a loopback address`));
}

/**
 * Asks the seeds on this machine whether their cluster has members with non-loopback addresses, as a cluster of Serf
 * agents does. If so, this node needs a non-loopback address too. It must find that out before it announces itself.
 * Returns false when no seed answers.
 */
export async function knowsOtherMachines(settings: RuntimeSettings): Promise<boolean> {
  const { others, neighbours } = await findSeeds(settings.seeds, () => false);
  const endpoint = new TcpEndpoint({ stream: (connection) => connection.destroy() });
  const ask = async (address: Address): Promise<boolean> => {
    try {
      const members = await readMemberList(endpoint, address, settings, ANSWER_MS);
      return members.some((member) => !isLoopback(member.address.ip));
    } catch {
      // Nobody answers at this address. If the address is a seed, the join will report that later.
      return false;
    }
  };
  const answers = await Promise.all([...others, ...neighbours].map(ask));
  await endpoint.close();
  return answers.includes(true);
}

/**
 * Starts the custom transport (`hooks.transport`) if there is one. Otherwise opens UDP and TCP on `settings.bind`, or
 * on the first free port of bindCandidates() if that setting is absent.
 */
export async function openTransport(
  settings: RuntimeSettings,
  hooks: RuntimeHooks,
  handlers: TransportHandlers,
): Promise<OpenTransport> {
  const { advertise, seeds, isLoopbackOnly } = settings;
  if (hooks.transport) {
    const transport = confined(settings, hooks.transport);
    return { transport, packets: 'custom', bound: await transport.start(handlers) };
  }
  if (isLoopbackOnly) return openOnLoopback(settings, handlers);
  const wanted = settings.bind;
  const isLocal = !wanted && hasLocalSeeds(settings) && !(await knowsOtherMachines(settings));
  const host = wanted?.host ?? ANY_HOST;
  const isAny = !isLocal && [ANY_HOST, '0.0.0.0', '::'].includes(host);
  const route = await routeToSeeds(isAny ? seeds : [], host !== '0.0.0.0', hooks.lookUp);
  const isV6Given = [advertise?.host ?? '', ...seeds.filter((seed) => !isSource(seed))].some((text) =>
    /:.*:/.test(text),
  );
  const usesV6 = isAny && (route.needsV6 || isV6Given || (route.ip === undefined && hasOnlyV6()));
  const candidates = bindCandidates(wanted, isLocal ? '127.0.0.1' : usesV6 ? '::' : '0.0.0.0');
  return { ...(await openFirstFree(settings, candidates, handlers)), routed: route.ip };
}

async function openOnLoopback(settings: RuntimeSettings, handlers: TransportHandlers): Promise<OpenTransport> {
  const { bind, advertise, seeds } = settings;
  if (!bind?.host && (await knowsOtherMachines(settings)))
    throw invalidConfig(needsKey(`seeds: the cluster at ${seeds.join(', ')} has members with other addresses`));
  return openFirstFree(settings, bindCandidates(bind, advertise?.host ?? loopbackFor(seeds)), handlers);
}

async function openFirstFree(
  settings: RuntimeSettings,
  candidates: readonly HostPort[],
  handlers: TransportHandlers,
): Promise<OpenTransport> {
  for (const [i, bind] of candidates.entries()) {
    // Windows lets a wildcard and a specific address share a port, so there a bind does not show that it is taken.
    if (process.platform === 'win32' && i < candidates.length - 1 && (await isServed(bind))) continue;
    const sockets = await netTransport(settings, bind);
    const transport = confined(settings, sockets);
    try {
      return { transport, packets: sockets.udp, bound: await transport.start(handlers) };
    } catch (error) {
      if (i === candidates.length - 1 || !isPortTaken(error)) throw error;
    }
  }
  throw new Error('unreachable: the last candidate returns or throws');
}

/** True when a server accepts connections at this address, or for a wildcard on loopback. */
function isServed({ host, port }: HostPort): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, host === '0.0.0.0' || host === '::' ? '127.0.0.1' : host);
    socket.on('error', () => resolve(false));
    socket.on('connect', () => {
      socket.destroy();
      resolve(true);
    });
  });
}

function confined({ isLoopbackOnly }: RuntimeSettings, transport: Transport): Transport {
  return isLoopbackOnly ? new LoopbackTransport(transport) : transport;
}

async function netTransport(settings: RuntimeSettings, bind: HostPort): Promise<NetTransport> {
  const [ip] = await resolveHost(bind.host, 'bind');
  if (!ip) throw new HearsayError('ERR_RESOLVE_FAILED', `bind: ${JSON.stringify(bind.host)} has no address`);
  // The backend 'js' means no native code at all, not even the batched socket, so that tests can exercise the fallback
  // alone.
  const wantsNative = settings.transport === 'batched' || (settings.transport === 'auto' && settings.backend !== 'js');
  const transport = new NetTransport({
    bind: { ip, port: bind.port },
    udp: settings.transport,
    native: wantsNative ? nativeUdp() : undefined,
    // Let a stream stay idle for as long as a whole exchange may take, because the other side may be busy with a large
    // state.
    idleTimeoutMs: streamTimeoutMs(settings),
  });
  if (settings.unref) transport.unref();
  return transport;
}

/**
 * True when a bind has failed because the port is not available. That includes EACCES, which Windows returns for ports
 * that it reserves for itself.
 */
function isPortTaken(error: unknown): boolean {
  const { code } = ((error as Error).cause ?? {}) as { code?: string };
  return code === 'EADDRINUSE' || code === 'EACCES';
}
