/** Begins an exchange or a message, and calls `done` when it has ended. */
type Start = (done: () => void) => void;

/**
 * Keeps many maps from turning to one member all at once, as they would after a start or a partition. Each member has a
 * queue of its own, so a silent one holds up no other. A queue has at most one entry per map.
 */
export class PeerGate {
  readonly #runningMax: number;
  readonly #queues = new Map<string, { running: number; readonly waiting: Map<object, Start> }>();

  constructor(runningMax: number) {
    this.#runningMax = runningMax;
  }

  enter(peer: string, map: object, start: Start): void {
    const queue = this.#queues.get(peer) ?? { running: 0, waiting: new Map() };
    this.#queues.set(peer, queue);
    if (queue.running >= this.#runningMax) {
      queue.waiting.set(map, start);
      return;
    }
    queue.running++;
    const done = (): void => {
      const [next] = queue.waiting;
      if (next) {
        queue.waiting.delete(next[0]);
        next[1](done);
      } else if (--queue.running === 0 && this.#queues.get(peer) === queue) this.#queues.delete(peer);
    };
    start(done);
  }

  /** Drops what waits for a member that is gone. What still runs will time out, and must not hold up its return. */
  forgetPeer(peer: string): void {
    this.#queues.get(peer)?.waiting.clear();
    this.#queues.delete(peer);
  }

  /** Drops what waits for a map that has ended. */
  forgetMap(map: object): void {
    for (const { waiting } of this.#queues.values()) waiting.delete(map);
  }
}
