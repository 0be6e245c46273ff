import type { EngineKernels } from '../../kernels/contract.ts';
import { bytesOf } from '../../util/bytes.ts';
import { systemNonces } from '../../wire/crypto.ts';
import { labelBytes } from '../../wire/label.ts';
import type { SealOptions } from '../../wire/packet.ts';
import { codersOf } from '../../wire/stream-job.ts';
import type { EngineConfig } from './config.ts';

/**
 * Members with the same configured seed must not act at the same moments. So this mixes the name into the
 * seed (FNV-1a).
 */
export function mixedSeed(rngSeed: number, name: string): number {
  let hash = 0x811c9dc5 ^ rngSeed;
  for (const byte of bytesOf(name)) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash >>> 0;
}

/** The settings that the outer layers of messages need. */
export function sealOptionsOf(config: EngineConfig, { codec }: EngineKernels): SealOptions {
  return {
    keyring: config.keyring,
    label: labelBytes(config.label),
    protocolVersion: config.protocolVersion,
    verifyIncoming: config.verifyIncoming,
    verifyOutgoing: config.verifyOutgoing,
    compression: config.compression,
    skipInboundLabelCheck: config.skipInboundLabelCheck,
    nonces: config.nonces ?? systemNonces(),
    ...codersOf(codec),
  };
}
