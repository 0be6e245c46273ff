import { connect } from 'node:net';
import { nativeUdp } from '../../core/transport/native.ts';
import { NetTransport } from '../../core/transport/net-transport.ts';
import type { Transport, TransportHandlers } from '../../core/transport/transport.ts';
import type { Address } from '../../core/util/address.ts';
import { invalidConfig } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { bindCandidates, hasLocalSeeds, hasOnlyV6 } from '../input/advertise.ts';
import { streamTimeoutMs } from '../input/engine-options.ts';
import { loopbackFor, needsKey } from '../input/loopback-only.ts';
import { ANY_HOST, type HostPort, resolveHost } from '../input/resolve.ts';
import type { RuntimeHooks, RuntimeSettings } from '../options.ts';
import { isSource } from '../seeds/prefixes.ts';
import { knowsOtherMachines } from './local-seeds.ts';
import { LoopbackTransport } from './loopback-transport.ts';
import { routeToSeeds } from './route.ts';

export interface OpenTransport {
  readonly transport: Transport;
  readonly packets: 'dgram' | 'batched' | 'custom';
  readonly bound: Address;
  /** Our source address on the route to the seeds; undefined if it was not looked up or could not be found. */
  readonly routed?: Uint8Array | undefined;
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
