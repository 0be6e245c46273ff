import { type Failure, SERVICE } from '../../core/calls/request.ts';
import { Backoff, type BackoffPolicy } from '../../core/util/backoff.ts';
import type { Clock } from '../../core/util/clock.ts';
import type { WarningCode } from '../../core/util/errors.ts';
import { Prng } from '../../core/util/prng.ts';
import { Throttle } from '../../core/util/rate-limit.ts';
import { hashOf } from '../../core/util/rendezvous.ts';
import { HostList } from './host-list.ts';
import { type HostRecord, STAGE } from './hosts.ts';
import {
  type Control,
  type Electorate,
  encodeControl,
  encodeName,
  type Fields,
  isStatusReply,
  parseReply,
  type StatusReply,
} from './messages.ts';
import type { ShardsPort } from './port.ts';
import { ShardCounters } from './types.ts';

/** A control message that has not been written to its link within this time is cancelled, ms. */
const UNSENT_MS = 3000;
/** How often we call `isGivenUp()` while we wait for the reply to an offer (a handoff request; see control()), ms. */
const OFFER_CHECK_MS = 500;
/** The timeout of control messages other than handoff offers, such as status requests, ms. */
const POLL_MS = 2500;
/** Minimum interval between two warnings of one kind, ms. The counters still count every occurrence. */
const WARNING_PAUSE_MS = 10_000;

/** The reply to a control message. `fields` is undefined when the replying process is not a host. */
export interface Reply<T> {
  readonly record: HostRecord;
  readonly fields: T | undefined;
}

/** The state that a member's two roles, caller and host, share for one named set of shards. */
export class Context {
  readonly name: string;
  readonly encodedName: Uint8Array;
  readonly port: ShardsPort;
  readonly clock: Clock;
  readonly hosts: HostList;
  readonly prng: Prng;
  readonly counters = new ShardCounters();
  record: HostRecord;
  isStopped = false;
  /** The running timers, by their cancel function. The value is the timer's `onStop` callback, which stop() calls. */
  readonly #timers = new Map<() => void, (() => void) | undefined>();
  readonly #warnings = new Throttle(WARNING_PAUSE_MS);

  constructor(name: string, port: ShardsPort) {
    this.name = name;
    this.encodedName = encodeName(name);
    this.port = port;
    this.clock = port.clock;
    this.hosts = new HostList(name, port);
    this.prng = new Prng(hashOf(`${port.node}/${port.bootId}/${name}`));
    this.record = callerRecord(port.bootId);
  }

  get isDraining(): boolean {
    return this.record.stage === STAGE.draining;
  }

  /** Applies `changes` to this process's HostRecord, and publishes the new record to the other members. */
  announce(changes: Partial<HostRecord>): void {
    const record = { ...this.record, ...changes, revision: (this.record.revision ?? 0) + 1 };
    this.record = record;
    this.port.map.write(this.name, record);
    this.hosts.learn(this.port.node, record, true);
  }

  /** A timer that is cancelled when the cluster stops. In that case `onStop` is called instead of `run`. */
  after(ms: number, run: () => void, onStop?: () => void): () => void {
    if (this.isStopped) {
      if (onStop) this.clock.soon(onStop);
      return () => {};
    }
    const cancel = this.clock.after(ms, () => {
      this.#timers.delete(cancel);
      run();
    });
    this.#timers.set(cancel, onStop);
    return () => {
      this.#timers.delete(cancel);
      cancel();
    };
  }

  /** Sleeps for `ms`. Resolves early if the cluster stops. */
  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve, resolve));
  }

  /** Returns the pause() of a retry loop, which sleeps longer with each call. */
  backoff(policy: BackoffPolicy): () => Promise<void> {
    const backoff = new Backoff(policy, () => this.prng.unit());
    return () => this.pause(backoff.next());
  }

  /**
   * Sends a control message, and stores the host record that comes with the reply.
   *
   * `offer` is set when the message hands a shard over. Such a message has no fixed timeout, because a large state may
   * take long to transfer. Instead, we wait for its reply until `offer.isGivenUp()` returns true.
   */
  control<T>(
    to: string,
    control: Control,
    isReply: (fields: Fields) => fields is Fields & T,
    offer?: { readonly state: Uint8Array | undefined; isGivenUp(): boolean },
  ): Promise<Reply<T> | Failure> {
    const body = encodeControl(this.encodedName, this.record, control, offer?.state);
    const beganMs = this.clock.now();
    return new Promise((resolve) => {
      const request = this.port.calls.request(to, SERVICE.shardControl, body, (outcome) => {
        cancel();
        resolve(outcome instanceof Uint8Array ? this.#read(to, outcome, isReply) : outcome);
      });
      const check = (): void => {
        const isUnsent = request.id === 0 && this.clock.now() - beganMs >= UNSENT_MS;
        if (!offer || isUnsent || offer.isGivenUp()) request.cancel('timed out');
        else cancel = this.after(OFFER_CHECK_MS, check);
      };
      let cancel = this.after(offer ? OFFER_CHECK_MS : POLL_MS, check);
    });
  }

  /**
   * Asks a host for its status, and stores the hosts that its reply lists. Resolves with undefined if no reply comes.
   */
  async statusOf(
    host: string,
    kind: 'full' | 'brief' | 'ping',
    electorate?: Electorate,
  ): Promise<StatusReply | undefined> {
    const request = { digest: this.hosts.view.digest, isBrief: kind !== 'full', isPing: kind === 'ping', electorate };
    const reply = await this.control(host, { what: 'status', ...request }, isStatusReply);
    const fields = 'record' in reply ? reply.fields : undefined;
    this.hosts.learnAll(fields?.hosts ?? []);
    return fields;
  }

  /** Logs a warning. Warnings with the same `kind` share a rate limit. */
  warn(code: WarningCode, kind: string, message: string, fields: object = {}): void {
    if (!this.#warnings.admits(this.clock.now(), kind)) return;
    this.port.warn(code, { shards: this.name, ...fields }, `${this.name}: ${message}`);
  }

  noteMalformed(member: string): void {
    this.counters.malformed++;
    this.warn('HEARSAY_LINK_FAULT', 'malformed', `dropped a malformed message of ${JSON.stringify(member)}`, {
      member,
    });
  }

  stop(): void {
    this.isStopped = true;
    for (const [cancel, onStop] of this.#timers) {
      cancel();
      onStop?.();
    }
    this.#timers.clear();
  }

  #read<T>(from: string, json: Uint8Array, isReply: (fields: Fields) => fields is Fields & T): Reply<T> | Failure {
    const reply = parseReply(json);
    if (!reply) {
      this.noteMalformed(from);
      return { isSent: true, why: 'its reply is malformed' };
    }
    this.hosts.learn(from, reply.record, true);
    return { record: reply.record, fields: isReply(reply.fields) ? reply.fields : undefined };
  }
}

export function callerRecord(bootId: number): HostRecord {
  return { life: bootId, stage: STAGE.caller, since: 0, count: 0 };
}
