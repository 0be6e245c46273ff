import type { Cipher } from '../util/cipher.ts';
import { invalidArgument } from '../util/error-helpers.ts';
import { HearsayError } from '../util/errors.ts';
import { type BroadcastQueueArenaOptions, createBroadcastQueueArena } from './arenas/broadcast-queue.ts';
import { createDeltaArena, type DeltaArenaOptions } from './arenas/delta.ts';
import { createDigestArena, type DigestArenaOptions } from './arenas/digest.ts';
import { createInternerArena, type InternerArenaOptions } from './arenas/interner.ts';
import { createMemberTableArena, type MemberTableArenaOptions } from './arenas/member-table.ts';
import { createPacketCodecArena, type PacketCodecOptions, STATE_CODEC_SIZES } from './arenas/packet-codec.ts';
import type {
  BackendName,
  BroadcastQueue,
  Delta,
  Digest,
  EngineKernels,
  Interner,
  MapRecords,
  MemberTable,
  PacketCodec,
  SyncKernels,
} from './contract.ts';
import { JsBroadcastQueue } from './js/broadcast-queue.ts';
import { nodeCipher } from './js/cipher.ts';
import { JsDelta } from './js/delta.ts';
import { JsDigest } from './js/digest.ts';
import { JsInterner } from './js/interner.ts';
import { JS_MAP_RECORDS } from './js/map-records.ts';
import { JsMemberTable } from './js/member-table.ts';
import { JsPacketCodec } from './js/packet-codec.ts';
import { NativeBroadcastQueue } from './native/broadcast-queue.ts';
import { NativeDelta } from './native/delta.ts';
import { NativeDigest } from './native/digest.ts';
import { NativeInterner } from './native/interner.ts';
import { NativeMemberTable } from './native/member-table.ts';
import { NativePacketCodec } from './native/packet-codec.ts';
import { loadNative, type NativeAddon, type NativeLoad } from './native.ts';

/** `auto` uses the addon when it loads, else TypeScript. */
export type BackendRequest = BackendName | 'auto';

/**
 * A factory for either native or TypeScript kernels, each in a new arena. The two cannot be mixed: a table needs
 * interners of the same backend.
 */
export interface Backend {
  readonly name: BackendName;
  /** Why this backend was chosen, as human-readable text. Stats and the command line show it. */
  readonly reason: string;
  readonly mapRecords: MapRecords;
  /**
   * Creates an AES-GCM cipher. It uses the addon's implementation if the process exports OpenSSL, and otherwise
   * `node:crypto`.
   */
  readonly createCipher: (key: Uint8Array) => Cipher;
  createInterner(options: InternerArenaOptions): Interner;
  createPacketCodec(options: PacketCodecOptions): PacketCodec;
  createMemberTable(options: MemberTableArenaOptions, names: Interner, profiles: Interner): MemberTable;
  createBroadcastQueue(options: BroadcastQueueArenaOptions): BroadcastQueue;
  createDigest(options: DigestArenaOptions): Digest;
  createDelta(options: DeltaArenaOptions): Delta;
  /**
   * Creates all kernels that one engine needs. To share kernels with other engines of the thread, pass them in
   * `options`.
   */
  createEngineKernels(options: EngineKernelOptions): EngineKernels;
}

/** Initial sizes. The engine enlarges whatever becomes too small. */
export interface EngineKernelOptions {
  /** Expected number of members. Default 64. */
  readonly maxMembers?: number;
  /** Determines the probing order, random choices and the hashes of names. */
  readonly rngSeed: number;
  /** Puts the member table and its interners in shared memory, so that other threads can read them. Default false. */
  readonly shared?: boolean;
  /** Kernels that all engines of a thread may share. By default the engine gets its own. */
  readonly codec?: PacketCodec;
  readonly stateCodec?: PacketCodec;
  readonly names?: Interner;
  readonly profiles?: Interner;
  /** Initial capacity of the interners for names and for profiles. Default: `maxMembers`. */
  readonly nameCapacity?: number;
  /** True to start with small sizes, for running thousands of engines in one process. Default false. */
  readonly compact?: boolean;
  readonly sync?: SyncKernels;
}

export { STATE_CODEC_SIZES };

const DEFAULT_MEMBERS = 64;
/** Initial bytes per name and per profile; most are shorter. */
const NAME_BYTES = 32;
const PROFILE_BYTES = 64;

/**
 * Sizes of the codec that decodes the datagrams of one turn. They fit one recvmmsg batch in which each datagram is as
 * large as one or two Ethernet frames.
 */
export const TURN_CODEC_SIZES = {
  packetCapacity: 64,
  recordCapacity: 1024,
  inboxBytes: 256 * 1024,
  scratchBytes: 128 * 1024,
} as const;
/** Sizes of one engine's broadcast queue. */
const QUEUE_SIZES = {
  capacity: 256,
  heapBytes: 64 * 1024,
  requestCapacity: 16,
  finishedCapacity: 512,
  inBytes: 32 * 1024,
  outBytes: 32 * 1024,
  inItemCapacity: 128,
} as const;

/**
 * Initial queue sizes for running thousands of engines in one process. They need a tenth of the usual memory. An engine
 * that needs more enlarges its queue.
 */
const COMPACT_QUEUE_SIZES = {
  // Do not lower the capacity. Enlarging a queue costs as much as a dozen updates, and all engines of the process would
  // have to do it at the same moment.
  capacity: 128,
  heapBytes: 8 * 1024,
  requestCapacity: 16,
  finishedCapacity: 64,
  inBytes: 4 * 1024,
  outBytes: 4 * 1024,
  inItemCapacity: 32,
} as const;
const COMPACT_CHANGES = 64;

/**
 * Chooses the backend. `requested` defaults to the environment variable HEARSAY_BACKEND, and then to `auto`.
 * Throws ERR_BACKEND_UNAVAILABLE when `native` is requested but cannot be loaded, or when the request is
 * unknown.
 */
export function chooseBackend(requested?: string): Backend {
  if (requested !== undefined) return chooseBackendFrom(requested, loadNative, 'option backend');
  return chooseBackendFrom(process.env['HEARSAY_BACKEND'] || 'auto', loadNative);
}

/**
 * Like chooseBackend(), with the loader of the addon as an argument. `asker` names the source of the request
 * in messages. For `js` the loader is not called.
 */
export function chooseBackendFrom(requested: string, load: () => NativeLoad, asker = 'HEARSAY_BACKEND'): Backend {
  if (requested === 'js') return jsBackend(`asked for by ${asker}`);
  if (requested !== 'native' && requested !== 'auto') {
    throw new HearsayError(
      'ERR_BACKEND_UNAVAILABLE',
      `${asker}: expected "native", "js" or "auto", got ${JSON.stringify(requested)}`,
    );
  }
  const { addon, path, problem } = load();
  if (addon)
    return nativeBackend(addon, requested === 'native' ? `asked for by ${asker}, from ${path}` : `loaded from ${path}`);
  if (requested === 'auto') return jsBackend(`${problem}; the TypeScript version gives the same results`);
  throw new HearsayError(
    'ERR_BACKEND_UNAVAILABLE',
    `${asker} asks for the native backend, which cannot be used: ${problem}. Without ${asker} the TypeScript version runs: same ` +
      'results, more CPU time',
  );
}

type Makers = Omit<Backend, 'name' | 'reason' | 'createEngineKernels'>;

function jsBackend(reason: string): Backend {
  return withEngineKernels('js', reason, {
    mapRecords: JS_MAP_RECORDS,
    createCipher: nodeCipher,
    createInterner: (options) => new JsInterner(createInternerArena(options)),
    createPacketCodec: (options) => new JsPacketCodec(createPacketCodecArena(options)),
    createMemberTable: (options, names, profiles) =>
      new JsMemberTable(
        createMemberTableArena(options),
        ofClass(JsInterner, names, 'names'),
        ofClass(JsInterner, profiles, 'profiles'),
      ),
    createBroadcastQueue: (options) => new JsBroadcastQueue(createBroadcastQueueArena(options)),
    createDigest: (options) => new JsDigest(createDigestArena(options)),
    createDelta: (options) => new JsDelta(createDeltaArena(options)),
  });
}

function nativeBackend(addon: NativeAddon, reason: string): Backend {
  const AesGcm = addon['AesGcm'] as (new (key: Uint8Array) => Cipher) | undefined;
  return withEngineKernels('native', reason, {
    mapRecords: addon['mapRecords'] as MapRecords,
    createCipher: AesGcm ? (key) => new AesGcm(key) : nodeCipher,
    createInterner: (options) => new NativeInterner(createInternerArena(options)),
    createPacketCodec: (options) => new NativePacketCodec(createPacketCodecArena(options)),
    createMemberTable: (options, names, profiles) =>
      new NativeMemberTable(
        createMemberTableArena(options),
        ofClass(NativeInterner, names, 'names'),
        ofClass(NativeInterner, profiles, 'profiles'),
      ),
    createBroadcastQueue: (options) => new NativeBroadcastQueue(createBroadcastQueueArena(options)),
    createDigest: (options) => new NativeDigest(createDigestArena(options)),
    createDelta: (options) => new NativeDelta(createDeltaArena(options)),
  });
}

function ofClass<T extends Interner>(expected: abstract new (...args: never) => T, given: Interner, field: string): T {
  if (given instanceof expected) return given;
  throw invalidArgument(
    `${field}: expected an interner of the same backend as the table, got one of "${given.backend}"`,
  );
}

/** Initial capacity of the digest and delta kernels, in rows of the member table. */
const SYNC_ROWS = 1024;

/**
 * Creates the kernels of delta push-pull. Most engines in tests and simulators never exchange a digest, so these
 * kernels are made at first use.
 */
function syncKernels(makers: Makers): SyncKernels {
  let digest: Digest | undefined;
  let delta: Delta | undefined;
  return {
    get digest() {
      digest ??= makers.createDigest({ capacity: SYNC_ROWS });
      return digest;
    },
    get delta() {
      delta ??= makers.createDelta({ capacity: SYNC_ROWS });
      return delta;
    },
  };
}

function withEngineKernels(name: BackendName, reason: string, makers: Makers): Backend {
  return {
    name,
    reason,
    ...makers,
    createEngineKernels(options) {
      const members = options.maxMembers ?? DEFAULT_MEMBERS;
      const strings = options.nameCapacity ?? members;
      const shared = options.shared ?? false;
      const { rngSeed } = options;
      // Use different hash seeds, so that strings that collide in one interner do not collide in the other.
      const names =
        options.names ??
        makers.createInterner({ capacity: strings, heapBytes: strings * NAME_BYTES, hashSeed: rngSeed >>> 0, shared });
      const profiles =
        options.profiles ??
        makers.createInterner({
          capacity: strings,
          heapBytes: strings * PROFILE_BYTES,
          hashSeed: Math.imul(rngSeed, 0x9e3779b1) >>> 0,
          shared,
        });
      return {
        codec: options.codec ?? makers.createPacketCodec({ ...TURN_CODEC_SIZES, shared: false }),
        stateCodec: options.stateCodec ?? makers.createPacketCodec({ ...STATE_CODEC_SIZES, shared: false }),
        names,
        profiles,
        table: makers.createMemberTable(
          {
            capacity: members,
            nameCapacity: names.capacity,
            rngSeed,
            ...(options.compact ? { outCapacity: COMPACT_CHANGES } : {}),
            shared,
          },
          names,
          profiles,
        ),
        queue: makers.createBroadcastQueue({
          ...(options.compact ? COMPACT_QUEUE_SIZES : QUEUE_SIZES),
          shared: false,
        }),
        sync: options.sync ?? syncKernels(makers),
      };
    },
  };
}
