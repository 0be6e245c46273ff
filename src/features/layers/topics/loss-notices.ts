import type { BuiltInPort } from '../../../core/protocol/built-in.ts';
import type { MemberRef } from '../../../core/protocol/layer.ts';
import { backoffMs } from '../../../core/util/backoff.ts';
import { BoundedMap } from '../../../core/util/bounded-map.ts';

/** The first byte of a notice and of its ack. They follow the kinds of the tree's messages (broadcast/message.ts). */
const NOTICE = 5;
const ACK = 6;
/** The first notice waits this long, ms, because most members that do not answer are about to be declared dead. */
const FIRST_MS = 2000;
const RETRY = { firstMs: FIRST_MS, maxMs: 15_000 };
/** Members of older releases never acknowledge. */
const ATTEMPTS_MAX = 10;
const MEMBERS_MAX = 1024;

interface Owed {
  /** Changes with each loss, so that the ack of an earlier notice does not settle a later loss. */
  serial: number;
  attempts: number;
  dueMs: number;
}

/**
 * Tells a living member that we have given up sending it a message. It could not notice by itself that it lacks the
 * last message of a sender. A notice and its ack are `kind u8 | serial u8`.
 */
export class LossNotices {
  readonly #port: BuiltInPort;
  readonly #owed = new BoundedMap<string, Owed>(MEMBERS_MAX);
  dueMs = Number.POSITIVE_INFINITY;

  constructor(port: BuiltInPort) {
    this.#port = port;
  }

  add(nowMs: number, { name }: MemberRef): void {
    const owed = this.#owed.get(name) ?? { serial: 0, attempts: 0, dueMs: Number.POSITIVE_INFINITY };
    if (owed.attempts > 0) owed.serial = (owed.serial + 1) & 255;
    owed.attempts = 0;
    owed.dueMs = Math.min(owed.dueMs, nowMs + FIRST_MS);
    this.#owed.set(name, owed);
    this.dueMs = Math.min(this.dueMs, owed.dueMs);
  }

  /** Returns false when the body is neither a notice nor an ack. */
  receive(from: MemberRef, body: Uint8Array): boolean {
    if (body.length !== 2 || from.name === '') return false;
    const [kind, serial = 0] = body;
    if (kind === NOTICE) {
      this.#port.report({ type: 'gap', reason: 'loss' });
      this.#port.send(from, Uint8Array.of(ACK, serial));
    } else if (kind === ACK && this.#owed.get(from.name)?.serial === serial) this.#owed.delete(from.name);
    return kind === NOTICE || kind === ACK;
  }

  tick(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const [name, owed] of this.#owed) {
      // A member that was declared dead learns of its gap from the event `rejoined`.
      const member = this.#port.find(name);
      if (!member || owed.attempts === ATTEMPTS_MAX) {
        this.#owed.delete(name);
        continue;
      }
      if (owed.dueMs <= nowMs) {
        this.#port.send(member, Uint8Array.of(NOTICE, owed.serial));
        owed.dueMs = nowMs + backoffMs(RETRY, ++owed.attempts, this.#port.random());
      }
      this.dueMs = Math.min(this.dueMs, owed.dueMs);
    }
  }
}
