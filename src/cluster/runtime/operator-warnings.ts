import type { JoinOutcome } from '../../core/driver/seed-watch.ts';
import { isKeyProblem } from '../../core/driver/stream-problems.ts';
import type { GossipEvent, ReachabilityState } from '../../core/protocol/base/types.ts';
import type { GossipEngine } from '../../core/protocol/engine.ts';
import { type Address, formatAddress, formatIp, isLoopback } from '../../core/util/address.ts';
import { lacksDescriptors, NO_DESCRIPTORS } from '../../core/util/descriptors.ts';
import type { WarningCode } from '../../core/util/errors.ts';
import { REJECT } from '../../core/wire/constants.ts';
import type { RuntimeSink } from '../bridge/bridge.ts';
import { isOwnIp } from '../input/advertise.ts';
import type { RuntimeSettings } from '../options.ts';
import { REFUSED } from './serf-pool.ts';
import { formatProblems } from './targets.ts';

/**
 * A conflict about the same name is reported again only after this time, ms. The other side repeats its claim
 * in every round of gossip.
 */
const CONFLICT_QUIET_MS = 30_000;
/** Maximum number of names whose conflicts are reported within CONFLICT_QUIET_MS. Further ones are only counted. */
const CONFLICTS_MAX = 256;
/** Pause between two checks for rejected senders, ms. */
const LOOK_MS = 500;
/** Pause between two checks that read a whole table, ms: of the members, or without the addon, of the machine's sockets. */
const SLOW_LOOK_MS = 15_000;
/**
 * The delay before a warning is given again with a changed text, ms. It starts at REPEAT_MS, and doubles up to
 * REPEAT_MAX_MS.
 */
const REPEAT_MS = 10_000;
const REPEAT_MAX_MS = 3_600_000;

/**
 * A seed that does not answer causes no warning for this long after the start, ms. Services that start together find
 * each other within this time.
 */
const QUIET_MS = 1500;
/** A node whose only seed is itself warns that it is alone after this many rejoin intervals. */
const QUIET_INTERVALS = 1.5;

/** Packets and streams that are rejected for these reasons come from nodes with other settings. */
const MISMATCHES = [REJECT.decryptFailed, REJECT.notEncrypted, REJECT.labelMismatch] as const;

export type WarningSettings = Pick<RuntimeSettings, 'name' | 'keys' | 'label' | 'seeds' | 'rejoinIntervalMs'>;

interface Machine {
  now(): number;
  isOwnIp(ip: Uint8Array): boolean;
}

const THIS_MACHINE: Machine = { now: () => performance.now(), isOwnIp };

/**
 * Warns the operator about problems in the setup: once for each problem, and again when it has changed. The
 * number of warnings depends on the kinds of problems, not on the number of packets. So unknown senders
 * cannot fill a log.
 */
export class OperatorWarnings {
  readonly #sink: Pick<RuntimeSink, 'log'>;
  readonly #settings: WarningSettings;
  readonly #self: Address;
  /** When a conflict about each name was reported, oldest first. */
  readonly #conflicts = new Map<string, number>();
  readonly #machine: Machine;
  readonly #startedMs: number;
  /** Until then, a packet with an unknown key may have been sent before we removed that key. */
  #keysSettledMs = 0;
  /**
   * True once this node has seen another member. That proves that its configuration works, so being alone later is not
   * reported as a setup problem.
   */
  #hasMet = false;
  /** True while no seed has answered, although one was asked. */
  #isWaiting = false;
  #nextLookMs = 0;
  #nextSlowLookMs = 0;
  /** The count of dropped messages when the last warning was given. */
  #dropped = 0;
  /** The most recently rejected sender for each REJECT code, as of our last check. */
  readonly #rejected: (Address | undefined)[] = [];
  readonly #reported = new Map<WarningCode, { message: string; pauseMs: number; quietUntilMs: number }>();
  /**
   * Warnings that wait until start() has resolved. If start() rejects, they are not needed, because its error contains
   * the same information.
   */
  #held: (() => void)[] | undefined = [];
  /** Address of another living process with our name. */
  nameConflict: string | undefined;
  /** Number of temporary socket errors. */
  faults = 0;

  /** `self` is this node's advertised address. */
  constructor(
    sink: Pick<RuntimeSink, 'log'>,
    settings: WarningSettings,
    self: Address,
    machine: Machine = THIS_MACHINE,
  ) {
    this.#machine = machine;
    this.#startedMs = machine.now();
    this.#self = self;
    this.#sink = sink;
    this.#settings = settings;
  }

  /** Emits the warnings that were held back during startup. Called when start() is about to resolve. */
  begin(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const report of held) report();
  }

  /**
   * Inspects an engine event, and warns about it if necessary. Returns false when the event should not be passed to the
   * program, for example because it repeats a name conflict.
   */
  shouldReport(event: GossipEvent): boolean {
    if (event.type === 'layerStopped') return this.#noteLayer(event.layer, event.reason);
    if (event.type === 'layerFault') return this.#noteFault(event.layer, event.from, event.reason);
    if (event.type === 'unreached') return this.#noteUnreached(event.name, event.by);
    if (event.type === 'conflict') return this.#isNewConflict(event.member.name, event.other);
    if (event.type === 'reachability') this.#noteReachability(event.state);
    if (event.type === 'join' && event.member.name !== this.#settings.name) this.#hasMet = true;
    return true;
  }

  /** Whether shouldReport() needs to see the 'join' event of a member. False when that event would change nothing. */
  get needsJoin(): boolean {
    return !this.#hasMet;
  }

  /** Warns about a faulty layer. Always returns false, because the program cannot act on the event. */
  #noteLayer(layer: string, reason: string): false {
    const message = `the layer ${JSON.stringify(layer)} was stopped, and this node continues without it: ${reason}`;
    this.#warn('HEARSAY_LAYER_STOPPED', { layer }, message);
    return false;
  }

  #noteFault(layer: string, from: string, reason: string): false {
    const message = `the layer ${JSON.stringify(layer)} cannot read what ${JSON.stringify(from)} sends, and drops it: ${reason}`;
    this.#warn('HEARSAY_LAYER_FAULT', { layer, from }, message);
    return false;
  }

  #noteUnreached(member: string, by: 'packet' | 'stream'): false {
    const [us, it] = [this.#settings.name, member].map((name) => JSON.stringify(name));
    if (by === 'packet') {
      const message = `${us} and ${it} reach each other only through other members. Both stay members, but calls between them fail. Check the routes and firewalls between them.`;
      this.#warn('HEARSAY_PARTIAL_PARTITION', { member }, message);
    } else {
      const message = `${it} answers over UDP, but takes no TCP connection from ${us}, so joins, calls and large messages do not reach it. Allow TCP on its port, and check its proxy.`;
      this.#warn('HEARSAY_TCP_BLOCKED', { member }, message);
    }
    return false;
  }

  #isNewConflict(name: string, other: Address): boolean {
    if (name === this.#settings.name) this.#noteNameTaken(other);
    if (!this.wouldReport(name)) return false;
    this.#conflicts.set(name, this.#machine.now());
    return true;
  }

  /**
   * Whether a conflict about this name may be reported now. False when it was already reported within
   * CONFLICT_QUIET_MS, or when CONFLICTS_MAX other names were.
   */
  wouldReport(name: string): boolean {
    const nowMs = this.#machine.now();
    for (const [known, reportedMs] of this.#conflicts) {
      if (nowMs - reportedMs < CONFLICT_QUIET_MS) break;
      this.#conflicts.delete(known);
    }
    return !this.#conflicts.has(name) && this.#conflicts.size < CONFLICTS_MAX;
  }

  #noteReachability(state: ReachabilityState): void {
    const address = formatAddress(this.#self);
    if (state === 'reachable') this.#sink.log('info', { address }, 'the other members reach this node again');
    else if (state === 'tcpOnly') {
      const message = `probes of this node are answered only over TCP: UDP to or from ${address} seems to be blocked. The node stays a member, but gossip and unreliable messages do not arrive. Allow UDP on that port.`;
      this.#warn('HEARSAY_UDP_BLOCKED', { address }, message);
    } else {
      const cause = this.#machine.isOwnIp(this.#self.ip) ? '' : ', which is no address of this machine';
      const message = `this node reaches the other members, but none of them reaches it at ${address}${cause}. Set \`advertise\` to an address that they can reach, or open TCP and UDP on that port. If the machine's address has changed, start the node again.`;
      this.#warn('HEARSAY_UNREACHABLE', { address }, message);
    }
  }

  /**
   * Checks whether nodes with other settings were rejected, whether a member is far away or too old, and how many
   * packets the system dropped because its receive buffer was full. May be called often.
   */
  checkRejected(engine: GossipEngine, overflowed: () => number): void {
    const nowMs = this.#machine.now();
    if (nowMs < this.#nextLookMs) return;
    this.#nextLookMs = nowMs + LOOK_MS;
    for (const code of MISMATCHES) {
      const from = engine.rejectedFrom(code);
      if (from === undefined || from === this.#rejected[code]) continue;
      if (this.#noteMismatch(code, from)) this.#rejected[code] = from;
    }
    this.#checkDistance(engine);
    if (nowMs < this.#nextSlowLookMs) return;
    this.#nextSlowLookMs = nowMs + SLOW_LOOK_MS;
    this.#checkReleases(engine);
    const dropped = overflowed();
    if (dropped === 0) return;
    const message =
      'the system dropped packets because its receive buffer was full: allow a larger one with the system setting net.core.rmem_max (4194304 is a good value), then start the node again';
    this.#warn('HEARSAY_BUFFER_FULL', { dropped }, message);
  }

  #checkReleases(engine: GossipEngine): void {
    const member = this.#reported.has('HEARSAY_OLD_MEMBER') ? undefined : engine.outdatedMember;
    if (member === undefined) return;
    const message = `${JSON.stringify(member)} runs a release of hearsay that is too old for this one. It stays a member, but maps, services, topics and calls may not reach it. Upgrade it.`;
    this.#warn('HEARSAY_OLD_MEMBER', { member }, message);
  }

  #checkDistance({ distantMember }: GossipEngine): void {
    // On loopback a long round trip means a busy machine, and zones would not help.
    if (distantMember === undefined || isLoopback(this.#self.ip) || this.#reported.has('HEARSAY_FAR_MEMBER')) return;
    const { name, roundTripMs } = distantMember;
    const message = `a round trip to ${JSON.stringify(name)} takes ${roundTripMs} ms, so this node detects all failures more slowly. If the members run at several sites, give each site its own \`zone\`.`;
    this.#warn('HEARSAY_FAR_MEMBER', { member: name, roundTripMs }, message);
  }

  /** Warns if a stream could not be opened because file descriptors have run out. Returns the error to report. */
  noteStreamError(error: Error): Error {
    const text = `${error.message} ${(error.cause as Error | undefined)?.message}`;
    if (lacksDescriptors(text)) this.noteFault(new Error(NO_DESCRIPTORS));
    return error;
  }

  /**
   * Warns about dropped messages. `dropped` is the number that did not fit into the program's queue since the start.
   */
  noteDropped(dropped: number): void {
    if (dropped === this.#dropped) return;
    const message = `the program takes its messages more slowly than they arrive, and ${dropped} were dropped or refused so far. Make its listeners faster, unblock its event loop, or send less.`;
    if (this.#warn('HEARSAY_SLOW_SUBSCRIBER', { dropped }, message)) this.#dropped = dropped;
  }

  /** Call this when a key was removed. What it has encrypted may still arrive for `inFlightMs`. */
  noteKeyRemoved(inFlightMs: number): void {
    this.#keysSettledMs = this.#machine.now() + inFlightMs;
  }

  /** Counts a temporary socket error. */
  noteFault(error: Error): void {
    this.faults++;
    this.#warn(
      'HEARSAY_SOCKET_FAULT',
      { faults: this.faults },
      `a socket had an error and continues: ${error.message}`,
    );
  }

  /** Reports what the operator must know about an attempt to join through the seeds. */
  noteSeeds(outcome: JoinOutcome): void {
    const { joined, onlySelf } = outcome;
    const { rejoinIntervalMs } = this.#settings;
    if (joined > 0 && this.#isWaiting) this.#sink.log('info', { joined }, 'joined through a seed');
    this.#isWaiting = joined === 0 && !onlySelf && (this.#isWaiting || !this.#hasMet);
    const waitedMs = this.#machine.now() - this.#startedMs;
    const isPatient = onlySelf
      ? rejoinIntervalMs === 0 || waitedMs < QUIET_INTERVALS * rejoinIntervalMs
      : rejoinIntervalMs > 0 && waitedMs < QUIET_MS;
    if (joined > 0 || this.#hasMet) this.#noteOtherKeys(outcome);
    else if (!isPatient) this.#noteAlone(outcome);
  }

  noteRefused(): void {
    this.#warn('HEARSAY_JOIN_REFUSED', {}, `${REFUSED}.`);
  }

  /**
   * Warns about seeds with other encryption keys. A seed that is not running is normal, but one with other keys will
   * never answer.
   */
  #noteOtherKeys({ problems }: JoinOutcome): void {
    const deaf = problems.filter(({ why }) => isKeyProblem(why));
    if (deaf.length === 0) return;
    const message = `a seed does not understand this node. ${formatProblems(deaf)}. All nodes of a cluster need the same \`keys\`.`;
    this.#warn('HEARSAY_KEYS_DIFFER', { problems: deaf }, message);
  }

  /** Warns that no seed has answered, and that nobody has joined this node either. */
  #noteAlone({ problems, onlySelf }: JoinOutcome): void {
    const { seeds, rejoinIntervalMs } = this.#settings;
    const name = JSON.stringify(this.#settings.name);
    if (onlySelf) {
      const others = isLoopback(this.#self.ip)
        ? 'It listens on this machine only. If the others run on other machines, name one of those in `seeds`.'
        : `This is normal for the first node. The others join it with \`seeds: ['${formatAddress(this.#self)}']\`.`;
      this.#warn('HEARSAY_ONLY_SEED', { seeds }, `${name} is alone: its only seed is itself. ${others}`);
      return;
    }
    const next = rejoinIntervalMs > 0 ? ' and keeps trying' : '';
    const message = `${name} is alone${next}, because no seed answered. ${formatProblems(problems)}`;
    this.#warn('HEARSAY_NO_SEED', { seeds, problems }, message);
  }

  #noteNameTaken(other: Address): void {
    const { name } = this.#settings;
    this.nameConflict = formatAddress(other);
    const message = `another node, at ${this.nameConflict}, also has the name ${JSON.stringify(name)}. The others see only the one that was there first. Give each node its own \`name\`.`;
    this.#warn('HEARSAY_NAME_TAKEN', { name, other: this.nameConflict }, message);
  }

  /** Warns about a sender with other settings. Returns false when the warning must be postponed. */
  #noteMismatch(code: (typeof MISMATCHES)[number], from: Address): boolean {
    if (code === REJECT.decryptFailed && this.#machine.now() < this.#keysSettledMs) return true;
    const { keys, label } = this.#settings;
    const ip = formatIp(from.ip);
    const ignored = `a node at ${ip} is ignored`;
    if (code === REJECT.labelMismatch) {
      // Do not warn about a sender on this machine. Clusters with different labels may share a machine, and a new node
      // tries the local ports in search of its own cluster.
      if (this.#machine.isOwnIp(from.ip)) return true;
      const ours = label === '' ? 'this node has none' : `this node has ${JSON.stringify(label)}`;
      return this.#warn('HEARSAY_LABEL_DIFFERS', { from: ip }, `${ignored}: its \`label\` differs; ${ours}.`);
    }
    const encrypted =
      keys.length > 0 ? 'its `keys` differ from those of this node' : 'it encrypts, and this node has no `keys`';
    const why = code === REJECT.notEncrypted ? 'it does not encrypt, and this node does' : encrypted;
    const message = `${ignored}: ${why}. All nodes of a cluster need the same \`keys\`.`;
    return this.#warn('HEARSAY_KEYS_DIFFER', { from: ip }, message);
  }

  /** Gives a warning. Returns false when the warning's text has changed, but it is still too early to give it again. */
  #warn(code: WarningCode, fields: object, message: string): boolean {
    const nowMs = this.#machine.now();
    const last = this.#reported.get(code);
    if (last?.message === message) return true;
    if (last && nowMs < last.quietUntilMs) return false;
    const pauseMs = last ? Math.min(2 * last.pauseMs, REPEAT_MAX_MS) : REPEAT_MS;
    this.#reported.set(code, { message, pauseMs, quietUntilMs: nowMs + pauseMs });
    const report = (): void => this.#sink.log('warn', fields, message, code);
    if (this.#held) this.#held.push(report);
    else report();
    return true;
  }
}
