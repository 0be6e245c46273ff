import type { HeartbeatOffload } from '../../transport/heartbeat-offload.ts';
import type { Address } from '../../util/address.ts';
import { bytesOf } from '../../util/bytes.ts';
import { HearsayError } from '../../util/errors.ts';
import { META_BYTES_MAX, NAME_BYTES_MAX, START_BYTES } from '../../wire/constants.ts';
import type { NonceSource } from '../../wire/crypto.ts';
import type { Keyring } from '../../wire/keyring.ts';
import type { LayerSetup } from '../layer.ts';
import { parseCidr } from './cidr.ts';
import { type ProfileName, TUNING, type TuningName, type TuningValues, tuningOf, tuningProblem } from './tuning.ts';
import type { AliveFilter, MergeFilter } from './types.ts';
import { MEMBER_EVENTS, type MemberEventName, type RowEventName } from './types.ts';

export type { ProfileName };

/** Lowest and highest protocol version of memberlist that we understand (protocol §16). */
export const PROTOCOL_VERSION_MIN = 1;
export const PROTOCOL_VERSION_MAX = 5;
/** Longest label, bytes (protocol §6.5). */
export const LABEL_BYTES_MAX = 255;

/**
 * All settings of an engine, flat and readonly. The engine checks them when it is created.
 */
export interface EngineConfig extends TuningValues {
  /** Must be unique in the cluster, because it is the key of the member table. 1 to 512 bytes of UTF-8. */
  readonly name: string;
  /**
   * The address at which others reach us. The IP has 4 or 16 bytes. An IPv4 address can be written either way, and a
   * member must always use the same form (protocol §9.1).
   */
  readonly address: Address;
  /** Our metadata, at most 512 bytes. Default none. */
  readonly meta: Uint8Array;
  /**
   * Determines every random choice: two engines with the same inputs and seeds do the same. u32. Default 1.
   */
  readonly rngSeed: number;

  /** The protocol version of memberlist that we use, 1 to 5. Default 2. */
  readonly protocolVersion: number;
  /** Lowest version of the application's protocol. Serf clusters need 2. Default 0. */
  readonly delegateProtocolMin: number;
  /** Highest version of the application's protocol. Serf clusters need 5. Default 0. */
  readonly delegateProtocolMax: number;
  /** Version of the application's protocol in use. Serf clusters need 4. Default 0. */
  readonly delegateProtocolVersion: number;
  /**
   * The key of the hashes that delta push-pull compares: four u32 that outsiders cannot guess. Default: derived from
   * rngSeed.
   */
  readonly syncKey: Uint32Array | undefined;

  /** Separates clusters that share a network, at most 255 bytes of UTF-8. Default ''. */
  readonly label: string;
  /** AES keys. The ring object can be changed while the engine runs. Default none: plain text. */
  readonly keyring: Keyring | undefined;
  /** When there is a key: refuse messages that are not encrypted. Default true. */
  readonly verifyIncoming: boolean;
  /** When there is a key: encrypt what we send. Default true. */
  readonly verifyOutgoing: boolean;
  /**
   * Source of nonces for encryption. Only needed by simulations that must produce the same bytes again.
   * Default: a counter with a random start.
   */
  readonly nonces: NonceSource | undefined;
  /** "10.0.0.0/8", ...: accept only members in these networks. undefined or empty = accept all. */
  readonly allowedCidrs: readonly string[] | undefined;

  /**
   * The types of member events that the driver wants. Events of other types are counted, but no event object is created
   * for them. Default: all.
   */
  readonly memberEvents: readonly MemberEventName[];
  /**
   * When this process started, ms since 1970. It distinguishes this process from the member's previous processes.
   * Default 0: it is not announced.
   */
  readonly startedMs: number;
  /** Report each answered probe as an event. Default false, because most programs do not need it. */
  readonly probeEvents: boolean;
  /**
   * Called for every alive message about another member. Return false to ignore the message. The function must be fast
   * and have no side effects.
   */
  readonly aliveFilter: AliveFilter | undefined;
  /** Called once per join with everything that the other side sent; false refuses it. */
  readonly mergeFilter: MergeFilter | undefined;
  /** Bytes to send in a push/pull (memberlist's LocalState). */
  readonly localState: ((join: boolean) => Uint8Array) | undefined;
  /**
   * Receives the bytes of the other side (memberlist's MergeRemoteState). The view is valid only during the
   * call.
   */
  readonly mergeRemoteState: ((state: Uint8Array, join: boolean) => void) | undefined;
  /**
   * Returns the bytes to put into an ack (memberlist's AckPayload). It is not used when both members have hearsay's
   * extensions, because the layers then fill the ack. Keep the result below about 100 bytes.
   */
  readonly pingPayload: (() => Uint8Array) | undefined;
  /** Protocols that run over the cluster in addition to membership. They need `extensions`. Default none. */
  readonly layers: readonly LayerSetup[];
  /**
   * Measures times in microseconds. Without it, round trips are measured in whole ms, and the time that layers use is
   * not checked.
   */
  readonly stopwatch: Stopwatch | undefined;
  /**
   * True when this process runs many members, as in a load test. These members then do not announce pauses of the
   * process (see Pauses). One pause would affect all of them, so each would send an update to all others at the same
   * moment.
   */
  readonly sharesProcess: boolean;
  /** Sends and receives the heartbeats of the fast profile outside the engine. Default: the driver does this. */
  readonly heartbeats: HeartbeatOffload | undefined;
  /**
   * A log that records member events without creating an object for each. With a log, the engine emits 'logged' events
   * in place of member events. Default none.
   */
  readonly memberLog?: MemberLog | undefined;
  /** @internal True when the engine runs on the program's thread. */
  readonly isInline?: boolean | undefined;
}

export interface MemberLog {
  /** Notes an event about the row in this slot of the member table. */
  append(type: RowEventName, slot: number): void;
  appendAll(type: RowEventName, slots: Int32Array): void;
  /** Copies the rows for which append() has noted events. The engine calls this before the table changes again. */
  copy(): void;
}

/**
 * Times that only a driver can measure, because the engine has no clock. They do not influence the protocol.
 */
export interface Stopwatch {
  /** Microseconds since any fixed start. */
  readonly nowUs: () => number;
  /** Microseconds of CPU time that the process has used. It does not advance while the machine is paused. */
  readonly workedUs: () => number;
}

/** The required settings, and any that should differ from the preset. */
export type EngineOptions = Pick<EngineConfig, 'name' | 'address'> & Partial<EngineConfig>;

const COMMON = {
  meta: new Uint8Array(0),
  rngSeed: 1,
  protocolVersion: 2,
  delegateProtocolMin: 0,
  delegateProtocolMax: 0,
  delegateProtocolVersion: 0,
  syncKey: undefined,
  label: '',
  keyring: undefined,
  verifyIncoming: true,
  verifyOutgoing: true,
  nonces: undefined,
  allowedCidrs: undefined,
  memberEvents: MEMBER_EVENTS,
  startedMs: 0,
  probeEvents: false,
  aliveFilter: undefined,
  mergeFilter: undefined,
  localState: undefined,
  mergeRemoteState: undefined,
  pingPayload: undefined,
  layers: [],
  stopwatch: undefined,
  sharesProcess: false,
  heartbeats: undefined,
} as const;

const preset =
  (profile: ProfileName) =>
  (options: EngineOptions): EngineConfig =>
    // Object.assign() is several times faster than spreading, and a simulation creates thousands of engines.
    Object.assign({}, COMMON, tuningOf(profile), options);

export const lan = preset('lan');
export const wan = preset('wan');
export const local = preset('local');
export const fast = preset('fast');

/** The presets by name. */
export const PROFILES = { lan, wan, local, fast } as const satisfies Readonly<Record<ProfileName, unknown>>;

/** Integer fields and their ranges. */
const INTEGERS = {
  rngSeed: [0, 0xffffffff],
  protocolVersion: [PROTOCOL_VERSION_MIN, PROTOCOL_VERSION_MAX],
  delegateProtocolMin: [0, 255],
  delegateProtocolMax: [0, 255],
  delegateProtocolVersion: [0, 255],
} as const satisfies Partial<Record<keyof EngineConfig, readonly [number, number]>>;

/**
 * Copies the settings to an object with a fixed shape. V8 stores an object that was made by spreading in dictionary
 * mode, separately for each engine, so every read of it is slow. With a thousand engines in a process, those reads
 * would take 5 % of the CPU time.
 */
export function inOneShape(config: EngineConfig): EngineConfig {
  return {
    // An idle cluster reads these fields for every packet, so they come first, next to each other in memory.
    udpBufferBytes: config.udpBufferBytes,
    probeIntervalMs: config.probeIntervalMs,
    probeTimeoutMs: config.probeTimeoutMs,
    phiThreshold: config.phiThreshold,
    stopwatch: config.stopwatch,
    probeEvents: config.probeEvents,
    startedMs: config.startedMs ?? 0,
    extensions: config.extensions,
    pingPayload: config.pingPayload,
    sharesProcess: config.sharesProcess,
    heartbeats: config.heartbeats,
    memberLog: config.memberLog,
    isInline: config.isInline,
    compression: config.compression,
    verifyOutgoing: config.verifyOutgoing,
    retransmitMult: config.retransmitMult,
    // All others.
    name: config.name,
    address: config.address,
    meta: config.meta,
    rngSeed: config.rngSeed,
    indirectChecks: config.indirectChecks,
    disableTcpPings: config.disableTcpPings,
    awarenessMaxMultiplier: config.awarenessMaxMultiplier,
    suspicionMult: config.suspicionMult,
    suspicionMaxTimeoutMult: config.suspicionMaxTimeoutMult,
    gossipIntervalMs: config.gossipIntervalMs,
    gossipNodes: config.gossipNodes,
    gossipToTheDeadMs: config.gossipToTheDeadMs,
    keepGoneMs: config.keepGoneMs,
    userShareRatio: config.userShareRatio,
    seenRumorsMax: config.seenRumorsMax,
    pushPullIntervalMs: config.pushPullIntervalMs,
    tcpTimeoutMs: config.tcpTimeoutMs,
    deadNodeReclaimMs: config.deadNodeReclaimMs,
    membersMax: config.membersMax,
    protocolVersion: config.protocolVersion,
    delegateProtocolMin: config.delegateProtocolMin,
    delegateProtocolMax: config.delegateProtocolMax,
    delegateProtocolVersion: config.delegateProtocolVersion,
    deltaSync: config.deltaSync,
    ringIntervalMs: config.ringIntervalMs,
    ringTimeoutMs: config.ringTimeoutMs,
    fastSuspicionMs: config.fastSuspicionMs,
    urgentNews: config.urgentNews,
    syncKey: config.syncKey,
    label: config.label,
    skipInboundLabelCheck: config.skipInboundLabelCheck,
    keyring: config.keyring,
    verifyIncoming: config.verifyIncoming,
    nonces: config.nonces,
    allowedCidrs: config.allowedCidrs,
    memberEvents: config.memberEvents,
    aliveFilter: config.aliveFilter,
    mergeFilter: config.mergeFilter,
    localState: config.localState,
    mergeRemoteState: config.mergeRemoteState,
    layers: config.layers,
  };
}

/** Throws one ERR_CONFIG_INVALID that lists every problem: the field, its value, and what was expected. */
export function validateConfig(config: EngineConfig): void {
  const problems: string[] = [];
  const refuse = (field: keyof EngineConfig, got: unknown, expected: string): void => {
    problems.push(`${field}: expected ${expected}, got ${String(got)}`);
  };

  const nameBytes = typeof config.name === 'string' ? bytesOf(config.name).length : 0;
  if (nameBytes < 1 || nameBytes > NAME_BYTES_MAX) {
    refuse('name', nameBytes, `a text of 1 to ${NAME_BYTES_MAX} bytes`);
  }
  checkAddress(config.address, refuse);
  if (!(config.meta instanceof Uint8Array) || config.meta.length > META_BYTES_MAX) {
    refuse('meta', config.meta?.length, `at most ${META_BYTES_MAX} bytes`);
  }
  for (const [field, [min, max]] of Object.entries(INTEGERS) as [keyof typeof INTEGERS, readonly [number, number]][]) {
    const value = config[field];
    if (!Number.isInteger(value) || value < min || value > max)
      refuse(field, value, `an integer from ${min} to ${max}`);
  }
  for (const name of Object.keys(TUNING) as TuningName[]) {
    const expected = tuningProblem(name, config[name]);
    if (expected !== undefined) refuse(name, config[name], expected);
  }
  if (config.probeIntervalMs > 0 && config.probeTimeoutMs >= config.probeIntervalMs) {
    refuse('probeTimeoutMs', config.probeTimeoutMs, `less than probeIntervalMs (${config.probeIntervalMs})`);
  }
  if (config.delegateProtocolMin > config.delegateProtocolMax) {
    refuse(
      'delegateProtocolMin',
      config.delegateProtocolMin,
      `at most delegateProtocolMax (${config.delegateProtocolMax})`,
    );
  }
  const labelBytes = typeof config.label === 'string' ? bytesOf(config.label).length : -1;
  if (labelBytes < 0 || labelBytes > LABEL_BYTES_MAX)
    refuse('label', labelBytes, `a text of at most ${LABEL_BYTES_MAX} bytes`);
  for (const cidr of config.allowedCidrs ?? []) {
    if (parseCidr(cidr) === undefined) refuse('allowedCidrs', cidr, 'networks like 10.0.0.0/8 or fd00::/8');
  }
  const { startedMs = 0 } = config;
  if (!Number.isInteger(startedMs) || startedMs < 0 || startedMs >= 256 ** START_BYTES / 2)
    refuse('startedMs', startedMs, 'whole ms since 1970, or 0');
  if (problems.length > 0) throw new HearsayError('ERR_CONFIG_INVALID', problems.join('; '));
}

function checkAddress(
  address: Address | undefined,
  refuse: (field: keyof EngineConfig, got: unknown, expected: string) => void,
): void {
  const ipLength = address?.ip instanceof Uint8Array ? address.ip.length : 0;
  if (ipLength !== 4 && ipLength !== 16) refuse('address', `${ipLength} bytes`, 'an IP of 4 or 16 bytes');
  const port = address?.port;
  if (port === undefined || !Number.isInteger(port) || port < 1 || port > 65535) {
    refuse('address', `port ${String(port)}`, 'a port from 1 to 65535');
  }
}
