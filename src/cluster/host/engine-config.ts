import { getRandomValues } from 'node:crypto';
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

/** What the options of a program say about the engine: the changes to its profile. */
export function engineOptions(settings: HostSettings, address: Address): EngineOptions {
  return {
    ...settings.tuning,
    name: settings.name,
    address,
    meta: settings.meta,
    rngSeed: settings.rngSeed,
    protocolVersion: settings.protocolVersion,
    delegateProtocolMin: settings.delegateVersions.min,
    delegateProtocolMax: settings.delegateVersions.max,
    delegateProtocolVersion: settings.delegateVersions.current,
    label: settings.label,
    verifyIncoming: settings.verifyIncoming,
    verifyOutgoing: settings.verifyOutgoing,
    allowedCidrs: settings.allowedCidrs,
    probeEvents: settings.probeEvents,
  };
}

/** The settings of the engine, with what only its host has: its address, secrets, clocks and layers. */
export function engineConfig(
  settings: HostSettings,
  hooks: HostHooks,
  address: Address,
  keyring: Keyring,
  layers: readonly LayerSetup[] = [],
  queue?: ProgramQueue,
): EngineConfig {
  return PROFILES[settings.profile]({
    ...engineOptions(settings, address),
    startedMs: Date.now(),
    syncKey: getRandomValues(new Uint32Array(4)),
    keyring,
    nonces: systemNonces(wallUs),
    layers: [
      ...layersOf({ ...settings, keyring }, settings.zone !== '', getRandomValues(new Uint8Array(32)), queue),
      ...layers,
    ],
    stopwatch: STOPWATCH,
    aliveFilter: hooks.aliveFilter,
    mergeFilter: hooks.mergeFilter,
    localState: hooks.localState,
    mergeRemoteState: hooks.mergeRemoteState,
  });
}
