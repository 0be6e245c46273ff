import type { BuiltInPort } from '../../../core/protocol/built-in.ts';
import type { MemberRef } from '../../../core/protocol/layer.ts';
import { backoffMs } from '../../../core/util/backoff.ts';
import { BoundedMap } from '../../../core/util/bounded-map.ts';
import { CHECKED_MS_MAX, Check, type HistoryChecks, isCheck } from './history-checks.ts';

/** The first byte of a notice and of its ack. They follow the kinds of the tree's messages (broadcast/message.ts). */
const NOTICE = 5;
const ACK = 6;
/** The first notice waits this long, ms, because most members that do not answer are about to be declared dead. */
const FIRST_MS = 2000;
const RETRY = { firstMs: FIRST_MS, maxMs: 15_000 };
/** The most notices for one loss. */
const ATTEMPTS_MAX = 10;
const MEMBERS_MAX = 1024;

interface Owed {
  /** What the member is to get. It gets nothing while we list it as dead. */
  due: 'notice' | 'check' | 'nothing';
  readonly check: Check;
  /** Changes with each loss, so that the ack of an earlier notice does not settle a later loss. */
  serial: number;
  attempts: number;
  dueMs: number;
}

/**
 * Tells a living member that we have given up sending it a message. It could not notice by itself that it lacks the
 * last message of a sender. A notice and its ack are `kind u8 | serial u8`.
 *
 * A member that we have listed as dead gets a check instead (history-checks.ts), with the same ack. It has usually had
 * a gap or a repair already. But it may know nothing of its absence, if it was on the larger side of a partition.
 */
export class LossNotices {
  readonly #port: BuiltInPort;
  readonly #checks: HistoryChecks;
  readonly #owed = new BoundedMap<string, Owed>(MEMBERS_MAX);
  dueMs = Number.POSITIVE_INFINITY;

  constructor(port: BuiltInPort, checks: HistoryChecks) {
    this.#port = port;
    this.#checks = checks;
  }

  add(nowMs: number, { name }: MemberRef, id: string, atMs: number): void {
    const owed = this.#renew(name, nowMs + FIRST_MS);
    owed.due = 'notice';
    owed.check.add(id, atMs);
  }

  /** A member that we listed as dead is back. Our trees may have left it out of the `recent` messages. */
  returned(nowMs: number, name: string, recent: ReadonlyMap<string, number>): void {
    const known = this.#owed.get(name);
    if (!known && recent.size === 0) return;
    const owed = known?.due === 'notice' ? known : this.#renew(name, nowMs);
    if (owed.due !== 'notice') owed.due = 'check';
    owed.check.dropOld(nowMs);
    for (const [id, receivedMs] of recent) owed.check.add(id, receivedMs);
  }

  /** Returns false when the body is no notice, check or ack. */
  receive(nowMs: number, from: MemberRef, body: Uint8Array): boolean {
    if (isCheck(body)) {
      if (from.name !== '' && this.#checks.receive(nowMs, body)) this.#acknowledge(from, body);
      else this.#port.refuse();
      return true;
    }
    if (body.length !== 2 || from.name === '') return false;
    const [kind, serial] = body;
    if (kind === NOTICE) {
      this.#port.report({ type: 'gap', reason: 'loss' });
      this.#acknowledge(from, body);
    } else if (kind === ACK) this.#onAck(nowMs, from.name, serial);
    return kind === NOTICE || kind === ACK;
  }

  tick(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const [name, owed] of this.#owed) {
      if (this.#proceed(nowMs, name, owed)) this.dueMs = Math.min(this.dueMs, owed.dueMs);
      else this.#owed.delete(name);
    }
  }

  #onAck(nowMs: number, name: string, serial: number | undefined): void {
    const owed = this.#owed.get(name);
    if (!owed || owed.serial !== serial) return;
    if (owed.due === 'notice') this.#owed.delete(name);
    else owed.check.advance();
    if (owed.due === 'check') this.#renew(name, nowMs);
  }

  /** Returns false when the member is to get nothing more. */
  #proceed(nowMs: number, name: string, owed: Owed): boolean {
    if (owed.due === 'nothing') return nowMs < owed.dueMs;
    const member = this.#port.find(name);
    if (!member) {
      owed.due = 'nothing';
      owed.dueMs = nowMs + CHECKED_MS_MAX;
      return true;
    }
    if (owed.attempts === ATTEMPTS_MAX) return false;
    if (nowMs < owed.dueMs) return true;
    const { due, serial, check } = owed;
    const body = due === 'notice' ? Uint8Array.of(NOTICE, serial) : check.encode(nowMs, serial);
    if (!body) return false;
    this.#port.send(member, body);
    owed.dueMs = nowMs + backoffMs(RETRY, ++owed.attempts, this.#port.random());
    return true;
  }

  #renew(name: string, dueMs: number): Owed {
    const owed = this.#owed.get(name) ?? { due: 'nothing', check: new Check(), serial: 0, attempts: 0, dueMs };
    if (owed.attempts > 0) owed.serial = (owed.serial + 1) & 255;
    owed.attempts = 0;
    owed.dueMs = owed.due === 'nothing' ? dueMs : Math.min(owed.dueMs, dueMs);
    this.#owed.set(name, owed);
    this.dueMs = Math.min(this.dueMs, owed.dueMs);
    return owed;
  }

  #acknowledge(to: MemberRef, [, serial = 0]: Uint8Array): void {
    this.#port.send(to, Uint8Array.of(ACK, serial));
  }
}
