import { Fifo } from '../../core/util/fifo.ts';
import type { SharedBudget } from '../../core/util/shared-budget.ts';
import type { TopicsPort } from './port.ts';
import { lossesSince, type RecentTopics } from './recent-topics.ts';
import { countMessages } from './wire.ts';

/** The most that waits for one member. At this size everything that waits is dropped, and the member gets a gap. */
export const OUTLET_BYTES_MAX = 64 * 1024 * 1024;
/** publish() waits for a member while this much is queued for it. */
const HIGH_WATER_BYTES = 1024 * 1024;
/** The overhead that is counted for each chunk. */
const CHUNK_COST_BYTES = 256;

/** A member's share of the batch with this serial. */
export interface Queued {
  readonly chunk: Uint8Array;
  readonly serial: number;
}

/** What an outlet needs from its Publisher. */
export interface OutletHost {
  readonly port: TopicsPort;
  readonly budget: SharedBudget;
  readonly recent: RecentTopics;
  /** Called when an outlet has sent or dropped something, or has changed its state. */
  onProgress(outlet: Outlet): void;
  /** The member may lack its share of these batches. */
  onLoss(outlet: Outlet, first: number, last: number): void;
}

/** The messages of a publisher that wait for one member. */
export abstract class Outlet {
  readonly member: string;
  /** The parts of the publisher's buffer that this member gets next: start, end, start, end, ... */
  readonly ranges: number[] = [];
  /** True from when publish() has stopped waiting for this member, until it has caught up. */
  isSlow = false;
  readonly #host: OutletHost;
  readonly #chunks = new Fifo<Queued>();
  #bytes = 0;

  constructor(host: OutletHost, member: string) {
    this.#host = host;
    this.member = member;
  }

  get isEmpty(): boolean {
    return this.#chunks.size === 0;
  }

  /** The first batch that is still on its way to the member; Infinity when there is none. */
  get firstUnconfirmed(): number {
    return this.#chunks.first?.serial ?? Number.POSITIVE_INFINITY;
  }

  /** The chunks that wait, the oldest first. */
  get waiting(): Uint8Array[] {
    return Array.from({ length: this.#chunks.size }, (_, i) => (this.#chunks.at(i) as Queued).chunk);
  }

  get holdsUpPublisher(): boolean {
    return !this.isSlow && this.#bytes >= HIGH_WATER_BYTES;
  }

  /** Takes a chunk, which other outlets may share. */
  add(chunk: Uint8Array, serial: number): void {
    const { budget, port } = this.#host;
    if (!this.isEmpty && (this.#bytes + chunk.length > OUTLET_BYTES_MAX || !budget.allows(this.member, chunk.length))) {
      this.isSlow = true;
      this.onOverflow(this.drop());
      port.warn(
        'HEARSAY_SLOW_SUBSCRIBER',
        this.member,
        `${JSON.stringify(this.member)} takes published messages too slowly, so it misses some`,
      );
    }
    if (this.isEmpty && this.isReady()) {
      this.isSlow = false;
      this.write({ chunk, serial });
    } else {
      this.push({ chunk, serial });
      this.proceed();
    }
  }

  /** Writes what the receiver's window allows. */
  proceed(): void {
    while (this.isReady() && !this.isEmpty) this.write(this.#shift());
    if (this.isEmpty) this.isSlow = false;
    this.#host.onProgress(this);
  }

  protected push(queued: Queued): void {
    this.#chunks.push(queued);
    this.#count(queued.chunk.length + CHUNK_COST_BYTES);
  }

  protected takeAll(): Queued[] {
    return Array.from({ length: this.#chunks.size }, () => this.#shift());
  }

  /** Gives up all that waits. Returns the first of these batches, or Infinity. */
  protected drop(): number {
    const all = this.takeAll();
    const [first, last] = [all[0], all.at(-1)];
    if (first && last) this.#host.onLoss(this, first.serial, last.serial);
    return first?.serial ?? Number.POSITIVE_INFINITY;
  }

  #shift(): Queued {
    const queued = this.#chunks.shift() as Queued;
    this.#count(-queued.chunk.length - CHUNK_COST_BYTES);
    return queued;
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    this.#host.budget.add(this.member, bytes);
  }

  /** True when write() may be called. */
  protected abstract isReady(): boolean;
  protected abstract write(queued: Queued): void;
  /** The batches from `serial` on were dropped. */
  protected abstract onOverflow(serial: number): void;
}

/** The outlet to the subscribers in the publisher's own process. */
export class LocalOutlet extends Outlet {
  readonly #port: TopicsPort;
  readonly #recent: RecentTopics;
  #undeliveredBytes = 0;

  constructor(host: OutletHost) {
    super(host, host.port.name);
    this.#port = host.port;
    this.#recent = host.recent;
  }

  /** Queues all that waits for the listeners, because the member stops. */
  flush(): void {
    for (const queued of this.takeAll()) this.write(queued);
    this.proceed();
  }

  protected isReady(): boolean {
    return this.#undeliveredBytes < HIGH_WATER_BYTES;
  }

  protected write({ chunk }: Queued): void {
    const cost = chunk.length + CHUNK_COST_BYTES;
    this.#undeliveredBytes += cost;
    // A listener may change or transfer a long message, which the other outlets still need.
    this.#port.deliver(this.member, chunk.slice(), countMessages(chunk), () => {
      this.#undeliveredBytes -= cost;
      this.proceed();
    });
  }

  protected onOverflow(serial: number): void {
    this.#port.gap('overflow', { losses: lossesSince(this.#recent.snapshot, serial, this.#port.clock.now()) });
  }
}
