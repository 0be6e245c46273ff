import { getRandomValues } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import type { ProgramQueue } from '../../layers/broadcast/receiver.ts';
import { layersOf } from '../../layers/index.ts';
import { type EngineConfig, type EngineOptions, PROFILES, type Stopwatch } from '../../protocol/base/config.ts';
import type { LayerSetup } from '../../protocol/layer.ts';
import type { Address } from '../../util/address.ts';
import { systemNonces } from '../../wire/crypto.ts';
import type { Keyring } from '../../wire/keyring.ts';
import type { HostHooks, HostSettings } from '../options.ts';

/** Time limit for a whole stream exchange, from the tuning or the profile. */
export function streamTimeoutMs({ profile, tuning }: Pick<HostSettings, 'profile' | 'tuning'>): number {
  return PROFILES[profile]({ ...tuning, name: '', address: { ip: new Uint8Array(4), port: 0 } }).tcpTimeoutMs;
}

/**
 * The wall time in microseconds. The system reports whole milliseconds. The rest comes from the monotonic
 * clock and need not be exact.
 */
function wallUs(): number {
  return Date.now() * 1000 + ((performance.now() * 1000) % 1000);
}

const STOPWATCH: Stopwatch = {
  nowUs: () => Math.round(performance.now() * 1000),
  workedUs: () => {
    const { user, system } = process.cpuUsage();
    return user + system;
  },
};

/**
 * The settings of the engine: the profile, changed by the tuning, and what the host has found out (its
 * address).
 */
export function engineConfig(
  settings: HostSettings,
  hooks: HostHooks,
  address: Address,
  keyring: Keyring,
  layers: readonly LayerSetup[] = [],
  queue?: ProgramQueue,
): EngineConfig {
  const options: EngineOptions = {
    ...settings.tuning,
    name: settings.name,
    address,
    meta: settings.meta,
    startedMs: Date.now(),
    rngSeed: settings.rngSeed,
    syncKey: getRandomValues(new Uint32Array(4)),
    protocolVersion: settings.protocolVersion,
    delegateProtocolMin: settings.delegateVersions.min,
    delegateProtocolMax: settings.delegateVersions.max,
    delegateProtocolVersion: settings.delegateVersions.current,
    label: settings.label,
    keyring,
    nonces: systemNonces(wallUs),
    verifyIncoming: settings.verifyIncoming,
    verifyOutgoing: settings.verifyOutgoing,
    allowedCidrs: settings.allowedCidrs,
    probeEvents: settings.probeEvents,
    layers: [
      ...layersOf({ ...settings, keyring }, settings.zone !== '', getRandomValues(new Uint8Array(32)), queue),
      ...layers,
    ],
    stopwatch: STOPWATCH,
    aliveFilter: hooks.aliveFilter,
    mergeFilter: hooks.mergeFilter,
    localState: hooks.localState,
    mergeRemoteState: hooks.mergeRemoteState,
  };
  return PROFILES[settings.profile](options);
}
