import { PICK } from '../../kernels/contract.ts';
import { PacketSilence } from '../base/packet-silence.ts';
import type { Waiting } from '../base/sequences.ts';
import { LONG_AGO_MS } from '../base/timers.ts';
import { pickedSlots } from '../table/table-fields.ts';
import { Ping, type PingPort } from './ping.ts';

/**
 * Measures how long packets wait in queues, for the checks whose timers are late (protocol §12.4). It pings members that
 * are not accused, the witnesses. Until one answers, the silence of the accused proves nothing: their acks may be in the
 * same queues, and the lateness of timers does not show how long those are. One answer serves all running checks.
 */
export class Witnesses {
  /** The slot of the member that last sent us an accusation, and so is likely to answer. -1 = none. */
  sender = -1;
  readonly #port: PingPort;
  #askedMs = LONG_AGO_MS;
  /** When the latest ping that got an answer was sent, and how long that took. */
  #answeredPingMs = LONG_AGO_MS;
  #roundTripMs = 0;
  readonly #silence = new PacketSilence();

  constructor(port: PingPort) {
    this.#port = port;
  }

  /** The time since this method last noticed that new packets had arrived, ms. */
  silenceMs(): number {
    const { stats, timers } = this.#port.context;
    return this.#silence.sample(timers.nowMs, stats.packetsReceived);
  }

  /** True when a ping that was sent at `sentMs` has had twice the time that a later ping needed. */
  hasHadTime(sentMs: number): boolean {
    return this.#answeredPingMs >= sentMs && this.#port.context.timers.nowMs - sentMs >= 2 * this.#roundTripMs;
  }

  /**
   * Pings a witness and `others` random ones, unless a ping since `sentMs` was answered, or we have asked since
   * `askedMs`. Returns the pings, which the caller must close.
   */
  ask(sentMs: number, askedMs: number, others: number): Ping[] {
    const { kernels, members, scope, timers } = this.#port.context;
    if (this.#answeredPingMs >= sentMs || this.#askedMs >= askedMs) return [];
    const { nowMs } = timers;
    const { sender } = this;
    this.#askedMs = nowMs;
    const hasSender = sender >= 0 && members.isAlive(sender);
    const count = hasSender ? others : others + 1;
    const picked = count === 0 ? 0 : scope.sample(nowMs, count, PICK.alive | PICK.heardFirst, 0, sender);
    const slots = [...(hasSender ? [sender] : []), ...pickedSlots(kernels.table, picked)];
    const pings = slots.filter((slot) => members.hasAddress(slot)).map((slot) => new Ping(this.#port, slot));
    for (const ping of pings) ping.sendAlone();
    return pings;
  }

  /** Call this with each answer to a ping. The answers to our other probes often make a witness needless. */
  onAnswer(nowMs: number, waiting: Waiting): void {
    if (!(waiting instanceof Ping) || waiting.startMs <= this.#answeredPingMs) return;
    this.#answeredPingMs = waiting.startMs;
    this.#roundTripMs = nowMs - waiting.startMs;
  }
}
