import { randomFillSync } from 'node:crypto';
import { openSync, readSync } from 'node:fs';
import { type EngineConfig, PROFILES, type Stopwatch } from '../../core/protocol/base/config.ts';
import type { LayerSetup } from '../../core/protocol/layer.ts';
import type { Address } from '../../core/util/address.ts';
import { systemNonces } from '../../core/wire/crypto.ts';
import type { Keyring } from '../../core/wire/keyring.ts';
import { layersOf } from '../../features/layers/index.ts';
import { wallUs } from '../bridge/system-clock.ts';
import { engineOptions } from '../input/engine-options.ts';
import type { RuntimeHooks, RuntimeSettings } from '../options.ts';

const text = new Uint8Array(24);
/**
 * The file descriptor of this thread's scheduler statistics in /proc; null if they cannot be opened. Node closes the
 * descriptor when the thread ends.
 */
let file: number | null | undefined;

/**
 * CPU time of this thread, µs. Outside Linux and before Node 22.19 it is that of the process, which
 * includes the program's thread and V8's compiler.
 */
export function threadCpuUs(): number {
  const { threadCpuUsage } = process as { threadCpuUsage?: () => NodeJS.CpuUsage };
  if (!threadCpuUsage && file === undefined) file = openStatistics();
  if (typeof file === 'number') {
    const length = readSync(file, text, 0, text.length, 0);
    return Number.parseInt(String.fromCharCode(...text.subarray(0, length)), 10) / 1000;
  }
  const { user, system } = (threadCpuUsage ?? process.cpuUsage).call(process);
  return user + system;
}

function openStatistics(): number | null {
  try {
    return openSync('/proc/thread-self/schedstat', 'r');
  } catch {
    return null;
  }
}

const STOPWATCH: Stopwatch = {
  nowUs: () => Math.round(performance.now() * 1000),
  workedUs: threadCpuUs,
};

/**
 * Builds the engine's configuration from the settings and from what only the runtime has: its address, secrets, clocks
 * and layers.
 */
export function engineConfig(
  settings: RuntimeSettings,
  hooks: RuntimeHooks,
  address: Address,
  keyring: Keyring,
  layers: readonly LayerSetup[] = [],
): EngineConfig {
  return PROFILES[settings.profile]({
    ...engineOptions(settings, address),
    startedMs: Date.now(),
    syncKey: randomFillSync(new Uint32Array(4)),
    keyring,
    nonces: systemNonces(wallUs),
    layers: [
      ...layersOf({ ...settings, keyring }, settings.zone !== '', randomFillSync(new Uint8Array(32))),
      ...layers,
    ],
    stopwatch: STOPWATCH,
    aliveFilter: hooks.aliveFilter,
    mergeFilter: hooks.mergeFilter,
    localState: hooks.localState,
    mergeRemoteState: hooks.mergeRemoteState,
  });
}
