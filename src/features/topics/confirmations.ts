import { BoundedMap } from '../../core/util/bounded-map.ts';
import type { Clock } from '../../core/util/clock.ts';
import { afterSilence } from '../../core/util/deadline.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { Fifo } from '../../core/util/fifo.ts';

/** The most messages of a member that wait for their confirmation. */
export const CONFIRMATIONS_MAX = 65_536;
/** A member that has not confirmed a message after this time, ms, may lack it. */
export const CONFIRMATION_MS = 30_000;

/** What a confirmation needs to know of an outlet. */
export interface Receiver {
  readonly member: string;
  readonly firstUnconfirmed: number;
}

interface Confirmation {
  readonly topic: string;
  readonly serial: number;
  /** The receivers that have neither confirmed nor lost the message. */
  pending: number;
  readonly lost: Set<Receiver>;
  end(): void;
}

/** Gets a function that lists the members that have not confirmed the message so far. */
export type OnWait = (lacking: () => string[]) => void;

/** The number of members whose last loss is remembered. */
const LOSSES_MAX = 1024;
const NAMES_SHOWN = 8;

/** What a flush needs to know of an outlet. */
interface Outlet {
  readonly member: string;
  readonly firstUnconfirmed: number;
}

interface Flush {
  readonly serial: number;
  readonly pending: Set<Outlet>;
  readonly lost: Set<string>;
  end(): void;
}

/** The calls of flush() that wait, and the losses that later calls have to report. */
export class Flushes {
  /** The last batch that each member may have missed. */
  readonly losses = new BoundedMap<string, number>(LOSSES_MAX);
  /** In the order of their batches. */
  readonly #waiting = new Set<Flush>();

  /** Resolves with the members that may lack a batch after `since`, up to `serial`. Rejects with ERR_ABORTED. */
  wait(outlets: readonly Outlet[], since: number, serial: number, signal?: AbortSignal): Promise<string[]> {
    const lost = new Set(lostSince(this.losses, since));
    const pending = new Set(outlets.filter((outlet) => outlet.firstUnconfirmed <= serial));
    return new Promise((resolve, reject) => {
      const end = (): void => {
        this.#waiting.delete(flush);
        signal?.removeEventListener('abort', end);
        for (const { member } of pending) lost.add(member);
        if (signal?.aborted) reject(flushAborted(signal, [...lost]));
        else resolve([...lost]);
      };
      const flush = { serial, pending, lost, end };
      this.#waiting.add(flush);
      signal?.addEventListener('abort', end);
      if (pending.size === 0 || signal?.aborted) end();
    });
  }

  onLoss(member: string, first: number, last: number): void {
    this.losses.set(member, Math.max(last, this.losses.get(member) ?? 0));
    for (const { serial, lost } of this.#waiting) if (first <= serial) lost.add(member);
  }

  onProgress(outlet: Outlet): void {
    for (const { serial, pending, end } of this.#waiting) {
      if (outlet.firstUnconfirmed <= serial) return;
      if (pending.delete(outlet) && pending.size === 0) end();
    }
  }
}

export function lostSince(losses: Iterable<readonly [member: string, serial: number]>, since: number): string[] {
  return [...losses].flatMap(([member, serial]) => (serial > since ? member : []));
}

export function listNames(members: readonly string[]): string {
  const shown = members.slice(0, NAMES_SHOWN).map((name) => JSON.stringify(name));
  return shown.join(', ') + (members.length > NAMES_SHOWN ? ` and ${members.length - NAMES_SHOWN} more` : '');
}

export function messagesLost(members: readonly string[]): HearsayError {
  const message = `flush: published messages may not have reached ${listNames(members)}`;
  return Object.assign(new HearsayError('ERR_MESSAGES_LOST', message), { members });
}

export function flushAborted({ reason }: AbortSignal, members: readonly string[], call = 'flush'): HearsayError {
  const message = `${call}: aborted${members.length > 0 ? ` without a confirmation from ${listNames(members)}` : ''}`;
  return Object.assign(new HearsayError('ERR_ABORTED', message, { cause: reason }), { members });
}

/** The messages that were published with `confirm`. Each waits only for the outlets that it was given to. */
export class Confirmations {
  /** The last batch that the outlets have. An outlet's progress says nothing about a later one. */
  distributed = 0;
  readonly #clock: Clock;
  /** In the order of their batches. */
  readonly #byReceiver = new Map<Receiver, Fifo<Confirmation>>();
  #count = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isFull(): boolean {
    return this.#count >= CONFIRMATIONS_MAX;
  }

  /** Resolves with the members that may lack this message of the batch `serial`. */
  wait(receivers: ReadonlySet<Receiver>, topic: string, serial: number, onWait?: OnWait): Promise<readonly string[]> {
    return new Promise((resolve) => {
      const lost = new Set<Receiver>();
      const lacks = (one: Receiver): boolean =>
        lost.has(one) || serial > Math.min(this.distributed, one.firstUnconfirmed - 1);
      onWait?.(() => [...receivers].filter(lacks).map(({ member }) => member));
      const cancel = afterSilence(this.#clock, CONFIRMATION_MS, () => this.#giveUp(serial));
      const end = (): void => {
        cancel();
        this.#count--;
        resolve([...lost].map(({ member }) => member));
      };
      const confirmation = { topic, serial, pending: receivers.size, lost, end };
      this.#count++;
      for (const receiver of receivers) {
        const waiting = this.#byReceiver.get(receiver) ?? new Fifo();
        this.#byReceiver.set(receiver, waiting);
        waiting.push(confirmation);
      }
    });
  }

  onLoss(receiver: Receiver, first: number, last: number): void {
    const waiting = this.#byReceiver.get(receiver);
    for (let i = 0; waiting && i < waiting.size; i++) {
      const { serial, lost } = waiting.at(i) as Confirmation;
      if (serial > last) return;
      if (serial >= first) lost.add(receiver);
    }
  }

  onProgress(receiver: Receiver): void {
    if (this.#count > 0) this.#settle(receiver, Math.min(this.distributed, receiver.firstUnconfirmed - 1));
  }

  /** The messages of these topics no longer wait for the receiver. */
  excuse(receiver: Receiver, isExcused: (topic: string) => boolean): void {
    const waiting = this.#byReceiver.get(receiver);
    if (!waiting) return;
    for (let left = waiting.size; left > 0; left--) {
      const confirmation = waiting.shift() as Confirmation;
      if (!isExcused(confirmation.topic)) waiting.push(confirmation);
      else {
        confirmation.lost.delete(receiver);
        if (--confirmation.pending === 0) confirmation.end();
      }
    }
    if (waiting.size === 0) this.#byReceiver.delete(receiver);
  }

  #giveUp(last: number): void {
    for (const receiver of this.#byReceiver.keys()) {
      this.onLoss(receiver, 0, last);
      this.#settle(receiver, last);
    }
  }

  #settle(receiver: Receiver, last: number): void {
    const waiting = this.#byReceiver.get(receiver);
    if (!waiting) return;
    while (waiting.first && waiting.first.serial <= last) {
      const confirmation = waiting.shift() as Confirmation;
      if (--confirmation.pending === 0) confirmation.end();
    }
    if (waiting.size === 0) this.#byReceiver.delete(receiver);
  }
}

export function tooManyConfirmations(): HearsayError {
  return new HearsayError('ERR_TOPIC_LIMIT', 'publish: too many messages wait for their confirmation; await them');
}

/** Throws ERR_MESSAGES_LOST when there are members that may lack the message. */
export function assertConfirmed(members: readonly string[]): void {
  if (members.length === 0) return;
  const message = `publish: the message may not have reached ${listNames(members)}`;
  throw Object.assign(new HearsayError('ERR_MESSAGES_LOST', message), { members });
}
