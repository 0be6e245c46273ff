import { PeerGate } from '../peers/peer-gate.ts';

/** Maximum number of pushes to one member whose result is awaited. */
export const PUSHES_MAX = 4;
/** A result wakes the program's thread, which costs as much as a short push. So this many short ones share a result. */
const SHORT_PUSHES = 6;
export const SHORT_PUSH_BYTES = 16_384;

/** Limits the messages that the PushLogs of all maps together have under way to each member. */
export class PushWindow extends PeerGate {
  readonly #unconfirmed = new Map<string, number>();

  constructor() {
    super(PUSHES_MAX);
  }

  /** Counts a message. Returns true when it has to keep its place in the window until its result is known. */
  needsResult(peer: string, bytes: number): boolean {
    const unconfirmed = bytes > SHORT_PUSH_BYTES ? 0 : ((this.#unconfirmed.get(peer) ?? 0) + 1) % SHORT_PUSHES;
    this.#unconfirmed.set(peer, unconfirmed);
    return unconfirmed === 0;
  }

  override forgetPeer(peer: string): void {
    super.forgetPeer(peer);
    this.#unconfirmed.delete(peer);
  }
}
