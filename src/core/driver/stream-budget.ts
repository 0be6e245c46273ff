/** Limit for the memory of all incoming streams together: unfinished messages, and answers that are not sent yet. */
export const STREAM_BYTES_MAX = 256 * 1024 * 1024;

/** Tracks how much of the budget one stream uses. */
export interface StreamAccount {
  /**
   * Reports that the stream holds this many bytes of a message. If that exceeds the budget, the call closes a stream,
   * possibly this one. `isFixed` is true when the bytes cannot be freed at the moment; such a stream is not chosen for
   * closing.
   */
  hold(bytes: number, isFixed: boolean): void;
  /**
   * Reports that the stream holds this answer until the operating system has accepted it; undefined releases it.
   * Streams that hold the same array share its cost.
   */
  send(answer: Uint8Array | undefined): void;
  /** The stream has ended. */
  close(): void;
}

interface Entry {
  readonly host: string;
  readonly refuse: () => void;
  bytes: number;
  isFixed: boolean;
  answer: Uint8Array | undefined;
}

/**
 * Limits the memory that unauthenticated peers can make us use. One stream may carry a state of many megabytes, so
 * limiting only the size and the number of streams would still allow gigabytes. When the budget is exceeded, the host
 * that uses most of it loses its largest stream.
 */
export class StreamBudget {
  readonly #bytesMax: number;
  readonly #entries = new Set<Entry>();
  /** For each answer: how many streams hold it. */
  readonly #holders = new Map<Uint8Array, number>();
  /** Bytes of all streams. */
  bytes = 0;

  constructor(bytesMax = STREAM_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  /**
   * Opens the memory account of a new stream from `host`. When the stream has to end, `refuse` is called once and must
   * free its memory.
   */
  open(host: string, refuse: () => void): StreamAccount {
    const entry: Entry = { host, refuse, bytes: 0, isFixed: false, answer: undefined };
    this.#entries.add(entry);
    return {
      hold: (bytes, isFixed) => {
        if (!this.#entries.has(entry)) return;
        this.bytes += bytes - entry.bytes;
        entry.bytes = bytes;
        entry.isFixed = isFixed;
        this.#keepBound();
      },
      send: (answer) => {
        if (!this.#entries.has(entry)) return;
        this.#setAnswer(entry, answer);
        this.#keepBound();
      },
      close: () => this.#remove(entry),
    };
  }

  #setAnswer(entry: Entry, answer: Uint8Array | undefined): void {
    const old = entry.answer;
    entry.answer = answer;
    if (answer !== undefined) {
      const holders = this.#holders.get(answer) ?? 0;
      this.#holders.set(answer, holders + 1);
      if (holders === 0) this.bytes += answer.length;
    }
    if (old === undefined) return;
    const left = (this.#holders.get(old) as number) - 1;
    if (left > 0) this.#holders.set(old, left);
    else {
      this.#holders.delete(old);
      this.bytes -= old.length;
    }
  }

  #keepBound(): void {
    while (this.bytes > this.#bytesMax && this.#refuseOne()) {}
  }

  /** Memory of one stream, with its share of an answer that several streams hold. */
  #weight({ bytes, answer }: Entry): number {
    return bytes + (answer === undefined ? 0 : answer.length / (this.#holders.get(answer) as number));
  }

  #refuseOne(): boolean {
    const hosts = new Map<string, number>();
    for (const entry of this.#entries) hosts.set(entry.host, (hosts.get(entry.host) ?? 0) + this.#weight(entry));
    let victim: Entry | undefined;
    let most = 0;
    let largest = 0;
    for (const entry of this.#entries) {
      const weight = this.#weight(entry);
      if (entry.isFixed || weight === 0) continue;
      const ofHost = hosts.get(entry.host) as number;
      // Among equal streams the newest is closed, because an older one is closer to completion.
      if (ofHost < most || (ofHost === most && weight < largest)) continue;
      victim = entry;
      most = ofHost;
      largest = weight;
    }
    if (victim === undefined) return false;
    this.#remove(victim);
    victim.refuse();
    return true;
  }

  #remove(entry: Entry): void {
    if (!this.#entries.delete(entry)) return;
    this.bytes -= entry.bytes;
    this.#setAnswer(entry, undefined);
  }
}
