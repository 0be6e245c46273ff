import type { MemberRef } from '../../protocol/layer.ts';

/** A member whose streams are stalled gets a new one this often, ms, which finds out whether they work again. */
const TRIAL_MS = 250;
/** A member counts as a straggler for this long after it was one, ms. */
const STRAGGLING_MS = 10_000;

/** The window of each receiver: a member that completes none of our streams gets only few more. */
export class MemberStreams {
  /** When the first and the latest stream began, of those since the last that succeeded. */
  readonly #pending = new WeakMap<MemberRef, { readonly firstMs: number; readonly lastMs: number }>();
  readonly #stragglesUntilMs = new WeakMap<MemberRef, number>();

  noteStraggler(nowMs: number, member: MemberRef): void {
    this.#stragglesUntilMs.set(member, nowMs + STRAGGLING_MS);
  }

  /** A straggler is not chosen as a delegate. */
  isStraggler(nowMs: number, member: MemberRef): boolean {
    return nowMs < (this.#stragglesUntilMs.get(member) ?? 0);
  }

  /** How long our streams to the member have gone without a success, ms. */
  stalledMs(nowMs: number, member: MemberRef): number {
    return nowMs - (this.#pending.get(member)?.firstMs ?? nowMs);
  }

  /** Notes the start of a stream. Returns false when it must not start. */
  begin(nowMs: number, member: MemberRef, isStalled: boolean): boolean {
    const pending = this.#pending.get(member);
    if (pending && isStalled && nowMs - pending.lastMs < TRIAL_MS) return false;
    this.#pending.set(member, { firstMs: pending?.firstMs ?? nowMs, lastMs: nowMs });
    return true;
  }

  succeeded(member: MemberRef): void {
    this.#pending.delete(member);
  }
}
