import { randomFillSync } from 'node:crypto';
import { type EngineConfig, PROFILES, type Stopwatch } from '../../core/protocol/base/config.ts';
import type { LayerSetup } from '../../core/protocol/layer.ts';
import type { Address } from '../../core/util/address.ts';
import { systemNonces } from '../../core/wire/crypto.ts';
import type { Keyring } from '../../core/wire/keyring.ts';
import { layersOf } from '../../features/layers/index.ts';
import { wallUs } from '../bridge/system-clock.ts';
import { engineOptions } from '../input/engine-options.ts';
import type { RuntimeHooks, RuntimeSettings } from '../options.ts';
import { threadCpuUs } from './thread-time.ts';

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
