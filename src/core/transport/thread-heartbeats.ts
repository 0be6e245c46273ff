import type { Heartbeats } from './heartbeat-timer.ts';
import type { PacketSocket } from './packet-socket.ts';

/** The interval between two searches for overdue heartbeats, ms. It is well below a heartbeat's grace period. */
const SEARCH_MS = 10;
/** A table is read at least this often, because its member may have changed the schedule, ms. */
const READ_MS_MAX = 250;

type Sender = Pick<PacketSocket, 'send' | 'flush'>;

interface Member {
  readonly heartbeats: Heartbeats;
  /** When to look at its table again, by the thread's clock. */
  dueMs: number;
}

/**
 * Keeps heartbeats punctual when many inline members share a thread. An update wakes all of them in one iteration of the
 * event loop, in which no timer fires. If their heartbeats waited for its end, all their neighbours would start probes,
 * and make the next iteration longer still. A blocked thread runs no turns, so it still falls silent.
 */
export class ThreadHeartbeats {
  readonly #members = new Map<Sender, Member>();
  readonly #now: () => number;
  #searchMs = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  add(socket: Sender, heartbeats: Heartbeats): void {
    this.#members.set(socket, { heartbeats, dueMs: 0 });
  }

  delete(socket: Sender): void {
    this.#members.delete(socket);
  }

  /** Call this after each turn of any member, and after other long work for one. */
  sendOverdue(): void {
    if (this.#members.size < 2) return;
    const nowMs = this.#now();
    if (nowMs < this.#searchMs) return;
    this.#searchMs = nowMs + SEARCH_MS;
    this.#members.forEach((member, socket) => {
      if (nowMs < member.dueMs) return;
      const tableMs = member.heartbeats.now();
      const nextMs = member.heartbeats.board.sendDue(tableMs, (_, to, packet) => {
        socket.send(to, packet);
        socket.flush();
      });
      member.dueMs = nowMs + Math.min(nextMs - tableMs, READ_MS_MAX);
    });
  }
}
