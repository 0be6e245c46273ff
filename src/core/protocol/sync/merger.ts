import { grownPacketCodecArena } from '../../kernels/arenas/packet-codec.ts';
import { STATUS_UNKNOWN } from '../../kernels/contract.ts';
import { sameEndpoint } from '../../util/address.ts';
import { textOf } from '../../util/bytes.ts';
import { STATUS } from '../../wire/constants.ts';
import type { PushPullHead } from '../../wire/stream-body.ts';
import { countReject } from '../base/stats.ts';
import { TIMER } from '../base/timers.ts';
import type { MergeFilter } from '../base/types.ts';
import type { Membership } from '../membership/membership.ts';
import type { Gate } from '../packets/gate.ts';
import { setInboxLength, skippedParts } from '../table/codec-fields.ts';
import type { Context } from '../table/context.ts';
import { nextNamed, RecordView } from '../table/record-view.ts';
import { VersionCheck } from './versions.ts';

/**
 * How much work one turn may do, in points. A point is very roughly a microsecond with the TypeScript kernels, so a
 * turn takes about one or two milliseconds. The work is counted in points instead of timed, because the engine has no
 * clock, and the same input must be split into the same turns on every machine.
 */
const TURN_POINTS = 1000;
/**
 * Replaces TURN_POINTS when we merge the answer to our own request. That request is usually a join, which the program
 * is waiting for. With the smaller TURN_POINTS, the pauses between turns would take as long as the work itself, and
 * three times as long on a busy machine.
 */
const OWN_TURN_POINTS = 5000;
/** Cost in points (see TURN_POINTS) of reading one node state. Writing it into the table costs the same. */
const NODE_POINTS = 0.5;
/** Cost of the consequences of a change: an event, and updates to pass on. */
const CHANGE_POINTS = 6;
/**
 * Cost in points of a new member that we need not gossip about. It still causes a join event, which the program's
 * thread handles during our next turn.
 */
const LISTED_POINTS = 4;
/** Node states per call of the codec, while checking and while merging. */
const CHECK_NODES = 512;
const APPLY_NODES = 160;
/**
 * CALL_BYTES is the most input for one call of the codec; a single node state (at most 64 KiB) always fits. Processing
 * POINT_BYTES of input costs one point of the turn's work budget.
 */
const CALL_BYTES = 256 * 1024;
const POINT_BYTES = 256;
/** #index() estimates how many bytes to copy from the average size of a node state, and adds this safety margin. */
const NODE_BYTES = 1024;
/**
 * Maximum total bytes of the messages that wait to be merged. Further messages are refused, but the first one is always
 * accepted.
 */
export const WAITING_BYTES_MAX = 64 * 1048576;
/** Pause between two turns of one merge, ms. It gives time for packets and other timers. */
const PAUSE_MS = 1;

/** `problem` is the reason why nothing was merged; undefined when everything was. */
export type MergeReport = (nowMs: number, problem: string | undefined) => void;

type FilterMembers = Parameters<MergeFilter>[0][number][];

/**
 * The priorities of waiting lists. Answers to our own requests come first, then short lists, then long ones. Otherwise
 * anybody could delay a join with long lists.
 */
const RANK = { ours: 0, short: 1, long: 2 } as const;

interface Job {
  /** The node states, and the user state after them. */
  readonly states: Uint8Array;
  readonly userState: Uint8Array;
  /** Size of the whole message, which the two views above keep in memory. */
  readonly bytes: number;
  readonly nodes: number;
  readonly join: boolean;
  /** Where the node states come from: a value of SOURCE. */
  readonly source: number;
  /** The job's priority, a value of RANK. Jobs with a lower rank are merged first. */
  readonly rank: number;
  readonly report: MergeReport;
  /** The state of the protocol version check; undefined until the validation of the list begins. */
  versions: VersionCheck | undefined;
  isChecked: boolean;
  readonly members: FilterMembers | undefined;
  /** Offset of the next node state, and the number of node states that remain. */
  at: number;
  left: number;
}

/**
 * Merges node states. First it reads all of them without applying anything (bytes, versions of protocol §16,
 * merge filter). Then it applies them one after the other. A large list takes several turns, with other work
 * between them, so a node that learns of ten thousand members still answers probes. In the meantime a packet
 * may bring newer updates. That does no harm: each node state is compared with the table as it is then.
 * (memberlist does the same: it locks per node state.)
 */
export class Merger {
  readonly #context: Context;
  readonly #membership: Membership;
  readonly #gate: Gate;
  readonly #record = new RecordView();
  readonly #jobs: Job[] = [];
  #waitingBytes = 0;
  /** The number of states that members have sent us in which we are alive at our address. */
  timesSeen = 0;

  constructor(context: Context, membership: Membership, gate: Gate) {
    this.#context = context;
    this.#membership = membership;
    this.#gate = gate;
  }

  /**
   * Merges the node states of a push/pull, then calls `report`. Do not change `message` until that call. The merge is
   * synchronous if the list is short and no other list is waiting. `isOurs` is true when `message` answers our own
   * request.
   */
  start(
    nowMs: number,
    message: Uint8Array,
    head: PushPullHead,
    join: boolean,
    source: number,
    isOurs: boolean,
    report: MergeReport,
  ): void {
    const { config, stats, timers } = this.#context;
    const states = message.subarray(head.nodesOffset, head.userStateOffset);
    if (!isOurs && this.#jobs.length > 0 && this.#waitingBytes + message.length > WAITING_BYTES_MAX) {
      stats.pushPullsRefused++;
      report(nowMs, 'too many states wait to be merged');
      return;
    }
    this.#jobs.push({
      states,
      userState: message.subarray(head.userStateOffset),
      bytes: message.length,
      nodes: head.nodes,
      join,
      source,
      rank: isOurs ? RANK.ours : head.nodes <= CHECK_NODES ? RANK.short : RANK.long,
      report,
      versions: undefined,
      isChecked: false,
      members: join && config.mergeFilter !== undefined ? [] : undefined,
      at: 0,
      left: head.nodes,
    });
    this.#waitingBytes += message.length;
    if (this.#jobs.length > 1) return;
    // Defer a long list that we did not request to a later turn. Its sender has often just asked for our list too, and
    // sending that was enough work for this turn.
    if (head.nodes > CHECK_NODES && !isOurs) timers.schedule(nowMs + PAUSE_MS, TIMER.mergeTurn, 0);
    else this.run(nowMs);
  }

  /** The first node state of a push/pull, valid until the next merge; undefined when it cannot be read. */
  peek(message: Uint8Array, head: PushPullHead): RecordView | undefined {
    const list = { states: message.subarray(head.nodesOffset, head.userStateOffset), at: 0, left: head.nodes };
    return this.#index(list, 1) === 1 ? this.#record.of(this.#context.kernels.stateCodec, 0) : undefined;
  }

  /**
   * One turn: continues with the oldest list of the lowest rank, then with the next ones, until the points
   * are used up.
   */
  run(nowMs: number): void {
    let points = this.#first()?.rank === RANK.ours ? OWN_TURN_POINTS : TURN_POINTS;
    for (let job = this.#first(); job !== undefined; job = this.#first()) {
      points = this.#advance(nowMs, job, points);
      if (points <= 0) break;
    }
    if (this.#jobs.length > 0) this.#context.timers.schedule(nowMs + PAUSE_MS, TIMER.mergeTurn, 0);
  }

  #first(): Job | undefined {
    let found = this.#jobs[0];
    for (const job of this.#jobs) if (job.rank < (found as Job).rank) found = job;
    return found;
  }

  /**
   * Works on a list until it is merged or the points are used up. Returns the remaining points. They are
   * above 0 only when the list is finished.
   */
  #advance(nowMs: number, job: Job, points: number): number {
    let left = points;
    let indexed = 0;
    while (!job.isChecked) {
      job.versions ??= new VersionCheck(this.#context.self.vsn);
      if (job.left > 0) {
        if (left <= 0) return 0;
        const { at } = job;
        indexed = this.#index(job, CHECK_NODES);
        if (indexed < 0) return this.#finish(nowMs, job, left, 'push/pull state cannot be read');
        this.#check(job, job.versions, indexed);
        left -= Math.max(indexed * NODE_POINTS, (job.at - at) / POINT_BYTES);
        if (job.left > 0) continue;
      }
      const problem = this.#refusal(job, job.versions);
      if (problem !== undefined) return this.#finish(nowMs, job, left, problem);
      job.isChecked = true;
      this.#membership.expect(job.nodes, job.source);
      // If the list is short, the validation has left all of it indexed in the codec, so it can be applied directly.
      if (job.nodes <= APPLY_NODES && indexed === job.nodes) left -= this.#apply(nowMs, job, job.nodes);
      else {
        job.at = 0;
        job.left = job.nodes;
      }
    }
    while (job.left > 0) {
      if (left <= 0) return 0;
      const { at } = job;
      indexed = this.#index(job, APPLY_NODES);
      // The list was readable during validation, so a failure now means that the caller has modified the message.
      if (indexed < 0) return this.#finish(nowMs, job, left, 'push/pull state was changed while it was merged');
      left -= Math.max(this.#apply(nowMs, job, indexed), (job.at - at) / POINT_BYTES);
    }
    return this.#finish(nowMs, job, left, undefined);
  }

  #finish(nowMs: number, job: Job, points: number, problem: string | undefined): number {
    const { config, stats } = this.#context;
    this.#jobs.splice(this.#jobs.indexOf(job), 1);
    this.#waitingBytes -= job.bytes;
    if (problem === undefined) {
      stats.pushPullsMerged++;
      if (job.userState.length > 0) config.mergeRemoteState?.(job.userState, job.join);
    }
    job.report(nowMs, problem);
    return points;
  }

  /** Applies the indexed node states. Returns the points that this has cost. */
  #apply(nowMs: number, { left, source }: Job, nodes: number): number {
    const { stateCodec } = this.#context.kernels;
    this.#gate.filter(stateCodec, 0, nodes);
    this.#membership.ended.screen(nowMs, -1, stateCodec, 0, nodes);
    this.#membership.accusations.screenStates(nowMs, -1, stateCodec, 0, nodes);
    const changes = this.#membership.merge(nowMs, stateCodec, 0, nodes, 0, source, left);
    return nodes * NODE_POINTS + changes * CHANGE_POINTS + this.#membership.listedCount * LISTED_POINTS;
  }

  #check(job: Job, versions: VersionCheck, nodes: number): void {
    const { stateCodec: codec } = this.#context.kernels;
    if (this.#listsUs(nodes)) this.timesSeen++;
    // A merge filter needs all members (`job.members`). Without one, stop at the first member whose versions are
    // compatible with ours, because that is enough to accept the list.
    for (let i = 0; i < nodes && (job.members || !versions.isAccepted); i++) {
      const record = this.#record.of(codec, i);
      const { status } = record;
      if (versions.add(status, record.vsn) && status !== STATUS_UNKNOWN) job.members?.push(memberOf(record));
    }
  }

  #listsUs(nodes: number): boolean {
    const { config, kernels, self } = this.#context;
    const codec = kernels.stateCodec;
    for (let i = nextNamed(codec, 0, nodes, self.name); i < nodes; i = nextNamed(codec, i + 1, nodes, self.name)) {
      const record = this.#record.of(codec, i);
      if (record.status === STATUS.alive && sameEndpoint(record.address(config.address.port), self.address))
        return true;
    }
    return false;
  }

  #refusal(job: Job, versions: VersionCheck): string | undefined {
    const { config, stats } = this.#context;
    const isRefused = job.members !== undefined && config.mergeFilter?.(job.members) === false;
    const problem = versions.refusal() ?? (isRefused ? 'refused by the merge filter' : undefined);
    if (problem !== undefined) stats.pushPullsRefused++;
    return problem;
  }

  /**
   * Copies the next node states, at most `limit`, into the state codec and indexes them. Returns how many, or
   * -1 when they cannot be read. All engines of the thread share the codec, so its content is valid only in
   * this turn.
   */
  #index(job: Pick<Job, 'states' | 'at' | 'left'>, limit: number): number {
    const codec = this.#context.kernels.stateCodec;
    const rest = job.states.length - job.at;
    const usual = 1.25 * (rest / job.left);
    let nodes = Math.min(job.left, limit, Math.max(1, Math.floor(CALL_BYTES / usual)));
    // Copy the number of bytes that `nodes` node states usually take, and retry with twice as many if that was too few.
    // If the states do not fit into one call (CALL_BYTES), reduce `nodes`.
    for (let length = Math.ceil(nodes * usual) + NODE_BYTES; ; length *= 2) {
      const taken = Math.min(length, rest, CALL_BYTES);
      if (codec.inboxBytes < taken || codec.recordCapacity < nodes) {
        codec.setArena(
          grownPacketCodecArena(codec.arena, { inboxBytes: taken, scratchBytes: taken, recordCapacity: nodes }),
        );
      }
      codec.u8.set(job.states.subarray(job.at, job.at + taken), codec.inboxOffset);
      setInboxLength(codec, taken);
      const end = codec.indexState(0, nodes);
      if (end >= 0) {
        this.#context.stats.skippedParts += skippedParts(codec);
        job.at += end;
        job.left -= nodes;
        return nodes;
      }
      const isFull = taken === CALL_BYTES;
      if (taken < rest && (!isFull || nodes > 1)) {
        if (isFull) nodes = Math.ceil(nodes / 2);
        continue;
      }
      countReject(this.#context.stats, end);
      return -1;
    }
  }
}

function memberOf(record: RecordView): FilterMembers[number] {
  const { ip, port } = record;
  return {
    name: textOf(record.name),
    address: { ip: ip.slice(), port },
    meta: record.data.slice(),
    status: record.status,
  };
}
