import type { EngineKernels } from '../../kernels/contract.ts';
import { bytesOf } from '../../util/bytes.ts';
import { HASH_START, hashBytes } from '../../util/hash.ts';
import { systemNonces } from '../../wire/crypto.ts';
import { labelBytes } from '../../wire/label.ts';
import type { EnvelopeOptions } from '../../wire/packet.ts';
import { codersOf } from '../../wire/stream-job.ts';
import type { EngineConfig } from './config.ts';

/**
 * Mixes the member's name into the PRNG seed (FNV-1a), so that members with the same configured seed do not act at the
 * same moments.
 */
export function mixedSeed(rngSeed: number, name: string): number {
  return hashBytes(HASH_START ^ rngSeed, bytesOf(name)) >>> 0;
}

/** The settings for encoding a message: compression, CRC, encryption and label. */
export function envelopeOptionsOf(config: EngineConfig, { codec }: EngineKernels): EnvelopeOptions {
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
