import { type Failure, SERVICE } from '../calls/request.ts';
import type { Clock } from '../util/clock.ts';
import type { WarningCode } from '../util/errors.ts';
import { Prng } from '../util/prng.ts';
import { hashOf } from '../util/rendezvous.ts';
import { HostList, type HostRecord, STAGE } from './hosts.ts';
import { type Control, encodeControl, encodeName, type Fields, parseReply } from './messages.ts';
import type { ShardsPort } from './port.ts';
import type { ShardCounters } from './types.ts';

/** A control message that is not written within this time is given up, ms. */
const UNSENT_MS = 3000;
/** Longest wait for the reply to a survey or a status request, ms. */
const POLL_MS = 2500;
/** Least time between two warnings of one kind, ms. The counters have all cases. */
const WARNING_PAUSE_MS = 10_000;

/** The reply to a control message. `fields` is undefined when the process is no host. */
export interface Reply<T> {
  readonly record: HostRecord;
  readonly fields: T | undefined;
}

/** What all parts of one member share for one name. */
export class Context {
  readonly name: string;
  readonly encodedName: Uint8Array;
  readonly port: ShardsPort;
  readonly clock: Clock;
  readonly hosts: HostList;
  readonly prng: Prng;
  readonly counters: ShardCounters = {
    calls: 0,
    callsFailed: 0,
    answered: 0,
    claimed: 0,
    received: 0,
    handedOver: 0,
    dropped: 0,
    callbackFaults: 0,
    malformed: 0,
  };
  record: HostRecord;
  isStopped = false;
  /** Running timers, with what stop() calls in their place. */
  readonly #timers = new Map<() => void, (() => void) | undefined>();
  readonly #warnedMs = new Map<string, number>();

  constructor(name: string, port: ShardsPort) {
    this.name = name;
    this.encodedName = encodeName(name);
    this.port = port;
    this.clock = port.clock;
    this.hosts = new HostList(name, port);
    this.prng = new Prng(hashOf(`${port.node}/${port.life}/${name}`));
    this.record = callerRecord(port.life);
  }

  /** Changes the record of this process. */
  announce(record: HostRecord): void {
    this.record = record;
    this.port.map.write(this.name, record);
    this.hosts.learn(this.port.node, record, true);
  }

  /** A timer that ends with the cluster. Then `onStop` is called instead. */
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

  /** Also resolves when the cluster stops. */
  pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve, resolve));
  }

  /**
   * Sends a control message, and learns the record in its reply. An offer waits as long as its link lives,
   * because a large state may travel for long.
   */
  control<T>(
    to: string,
    control: Control,
    isReply: (fields: Fields) => fields is Fields & T,
    state?: Uint8Array,
  ): Promise<Reply<T> | Failure> {
    const body = encodeControl(this.encodedName, this.record, control, state);
    const isOffer = control.what === 'offer';
    return new Promise((resolve) => {
      const request = this.port.calls.request(to, SERVICE.shardControl, body, (outcome) => {
        cancel();
        resolve(outcome instanceof Uint8Array ? this.#read(to, outcome, isReply) : outcome);
      });
      const cancel = this.after(isOffer ? UNSENT_MS : POLL_MS, () => {
        if (!isOffer || request.id === 0) request.cancel('timed out');
      });
    });
  }

  /** `kind` says which warnings are alike. */
  warn(code: WarningCode, kind: string, message: string, fields: object = {}): void {
    const nowMs = this.clock.now();
    if (nowMs - (this.#warnedMs.get(kind) ?? Number.NEGATIVE_INFINITY) < WARNING_PAUSE_MS) return;
    this.#warnedMs.set(kind, nowMs);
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

export function callerRecord(life: number): HostRecord {
  return { life, stage: STAGE.caller, since: 0, count: 0 };
}
