import { DIRECT_MEMBERS } from '../base/math.ts';
import { RecentCount } from '../base/recent-count.ts';
import { LONG_AGO_MS, type Timers } from '../base/timers.ts';

/** The rule (see HeartbeatProof) applies above this size. Shorter lists are read before a ping times out. */
const MEMBERS_MIN = 200;
/** This many recent changes of the member table are a burst. */
const BURST_CHANGES = 16;
/** The rule holds for this long after a burst, or after the overload that followed it, ms. */
const CALM_MS = 10_000;
/** The rule ends this long after the burst at the latest, even if the overload goes on, ms. */
const AFTERMATH_MS = 60_000;

interface HeartbeatProofParts {
  readonly config: { readonly isInline?: boolean | undefined };
  readonly timers: Timers;
  readonly members: { readonly count: number; readonly changeCount: number };
  readonly scope: { readonly memberCount: number };
}

/**
 * Decides when an inline member takes a heartbeat as proof of life (protocol §24.13): in a large cluster, shortly after
 * a burst of changes. Programs react to a burst by reading whole member lists. That blocks the thread of their inline
 * members, which miss pings and would be accused, although they still send heartbeats (see ThreadHeartbeats).
 */
export class HeartbeatProof {
  readonly #parts: HeartbeatProofParts;
  readonly #changes = new RecentCount();
  #changeCount = 0;
  #memberCount = 0;
  #burstMs = LONG_AGO_MS;
  #failedMs = LONG_AGO_MS;

  constructor(parts: HeartbeatProofParts) {
    this.#parts = parts;
  }

  get isAccepted(): boolean {
    const { config, members, scope, timers } = this.#parts;
    if (!config.isInline || members.count <= MEMBERS_MIN || scope.memberCount <= DIRECT_MEMBERS) return false;
    const sinceMs = timers.nowMs - this.#burstMs;
    const hasFailed = timers.nowMs - this.#failedMs <= CALM_MS;
    return sinceMs < AFTERMATH_MS && Math.min(sinceMs, timers.calmMs) < CALM_MS && !hasFailed;
  }

  /** Counts the changes of the member table. Call this soon after each. */
  noteChanges(): void {
    const { members, timers } = this.#parts;
    // A whole list of joins may count as one change.
    this.#changes.note(
      timers.nowMs,
      Math.max(members.changeCount - this.#changeCount, members.count - this.#memberCount),
    );
    this.#changeCount = members.changeCount;
    this.#memberCount = members.count;
    if (this.#changes.isMany(timers.nowMs, 0, BURST_CHANGES)) this.#burstMs = timers.nowMs;
  }

  /** Suspends the rule, because it would delay the detection of further failures. */
  noteMassFailure(): void {
    this.#failedMs = this.#parts.timers.nowMs;
  }
}
