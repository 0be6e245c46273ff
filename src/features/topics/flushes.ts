import { BoundedMap } from '../../core/util/bounded-map.ts';
import { HearsayError } from '../../core/util/errors.ts';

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
