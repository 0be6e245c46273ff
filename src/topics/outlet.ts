import { Fifo } from '../util/fifo.ts';
import type { SharedBudget } from '../util/shared-budget.ts';
import type { TopicsPort } from './port.ts';
import { countMessages } from './wire.ts';

/** The most that waits for one member. At this size everything that waits is dropped, and the member gets a gap. */
export const OUTLET_BYTES_MAX = 64 * 1024 * 1024;
/** publish() waits for a member while this much is queued for it. */
const HIGH_WATER_BYTES = 1024 * 1024;
/** The overhead that is counted for each chunk. */
const CHUNK_COST_BYTES = 256;

/** What an outlet needs from its Publisher. */
export interface OutletHost {
  readonly port: TopicsPort;
  readonly budget: SharedBudget;
  /** Called when an outlet has sent or dropped something, or has changed its state. */
  onProgress(outlet: Outlet): void;
}

/** The messages of a publisher that wait for one member. */
export abstract class Outlet {
  readonly member: string;
  /** The parts of the publisher's buffer that this member gets next: start, end, start, end, ... */
  readonly ranges: number[] = [];
  /** True from when publish() has stopped waiting for this member, until it has caught up. */
  isSlow = false;
  readonly #host: OutletHost;
  readonly #chunks = new Fifo<Uint8Array>();
  #bytes = 0;

  constructor(host: OutletHost, member: string) {
    this.#host = host;
    this.member = member;
  }

  get isEmpty(): boolean {
    return this.#chunks.size === 0;
  }

  get holdsUpPublisher(): boolean {
    return !this.isSlow && this.#bytes >= HIGH_WATER_BYTES;
  }

  /** Takes a chunk, which other outlets may share. */
  add(chunk: Uint8Array): void {
    const { budget, port } = this.#host;
    if (!this.isEmpty && (this.#bytes + chunk.length > OUTLET_BYTES_MAX || !budget.allows(this.member, chunk.length))) {
      this.takeAll();
      this.isSlow = true;
      this.onOverflow();
      port.warn(
        'HEARSAY_SLOW_SUBSCRIBER',
        this.member,
        `${JSON.stringify(this.member)} takes published messages too slowly, so it misses some`,
      );
    }
    if (this.isEmpty && this.isReady()) {
      this.isSlow = false;
      this.write(chunk);
    } else {
      this.push(chunk);
      this.proceed();
    }
  }

  /** Writes what the receiver's window allows. */
  proceed(): void {
    while (this.isReady() && !this.isEmpty) this.write(this.#shift());
    if (this.isEmpty) this.isSlow = false;
    this.#host.onProgress(this);
  }

  protected push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#count(chunk.length + CHUNK_COST_BYTES);
  }

  protected takeAll(): Uint8Array[] {
    return Array.from({ length: this.#chunks.size }, () => this.#shift());
  }

  #shift(): Uint8Array {
    const chunk = this.#chunks.shift() as Uint8Array;
    this.#count(-chunk.length - CHUNK_COST_BYTES);
    return chunk;
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    this.#host.budget.add(this.member, bytes);
  }

  /** True when write() may be called. */
  protected abstract isReady(): boolean;
  protected abstract write(chunk: Uint8Array): void;
  protected abstract onOverflow(): void;
}

/** The outlet to the subscribers in the publisher's own process. */
export class LocalOutlet extends Outlet {
  readonly #port: TopicsPort;
  #undeliveredBytes = 0;

  constructor(host: OutletHost) {
    super(host, host.port.name);
    this.#port = host.port;
  }

  /** Queues all that waits for the listeners, because the member stops. */
  flush(): void {
    for (const chunk of this.takeAll()) this.write(chunk);
  }

  protected isReady(): boolean {
    return this.#undeliveredBytes < HIGH_WATER_BYTES;
  }

  protected write(chunk: Uint8Array): void {
    const cost = chunk.length + CHUNK_COST_BYTES;
    this.#undeliveredBytes += cost;
    // A listener may change or transfer a long message, which the other outlets still need.
    this.#port.deliver(this.member, chunk.slice(), countMessages(chunk), () => {
      this.#undeliveredBytes -= cost;
      this.proceed();
    });
  }

  protected onOverflow(): void {
    this.#port.gap('overflow');
  }
}
