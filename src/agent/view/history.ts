import { latestEvents } from './events.ts';
import type { LiveEvent, LiveEventKind, Snapshot } from './messages.ts';

export const EVENTS_MAX = 512;
const MINUTES = 60;
const MINUTE_MS = 60_000;

const COUNTED: Readonly<Partial<Record<LiveEventKind, 'joined' | 'failed' | 'left'>>> = {
  joined: 'joined',
  failed: 'failed',
  left: 'left',
};

/** Keeps the latest events, and per-minute counts of the joins, failures and leaves of the last hour. */
export class History {
  #events: LiveEvent[] = [];
  readonly #minutes = Array.from({ length: MINUTES }, () => ({ joined: 0, failed: 0, left: 0 }));
  /** The minute that the last entry of #minutes covers, in minutes since 1970. */
  #minute = 0;

  /** The latest events, oldest first. */
  get events(): readonly LiveEvent[] {
    return this.#events;
  }

  add(events: readonly LiveEvent[]): void {
    this.#events = latestEvents([...this.#events, ...events], EVENTS_MAX);
    for (const { at, kind } of events) {
      const counted = COUNTED[kind];
      if (counted === undefined) continue;
      this.#turnTo(at);
      (this.#minutes.at(-1) as Record<typeof counted, number>)[counted]++;
    }
  }

  /** Updates the stored events after the members have been given new ids. */
  renumber(idOf: (id: number) => number): void {
    this.#events = this.#events.map((event) => ({ ...event, id: idOf(event.id) }));
  }

  lastHour(at: number): Snapshot['lastHour'] {
    this.#turnTo(at);
    return this.#minutes;
  }

  #turnTo(at: number): void {
    const minute = Math.floor(at / MINUTE_MS);
    for (let passed = Math.min(minute - this.#minute, MINUTES); passed > 0; passed--) {
      this.#minutes.shift();
      this.#minutes.push({ joined: 0, failed: 0, left: 0 });
    }
    this.#minute = Math.max(this.#minute, minute);
  }
}
