import { Greeter } from './greeter.ts';
import type { Job } from './job-queue.ts';
import { type Loss, type PoolPort, RemoteWorker, type SenderPort } from './remote-worker.ts';
import { batched } from './timers.ts';
import { AWAY_MS, type LateReport, SOLO } from './wire.ts';

/** While a job waits, one more worker is asked for a slot in each such time, in doubling steps, ms. */
const WIDEN_MS = 2;

/** A sender's sessions with the workers of its name. It asks them for slots. */
export class WorkerPool implements PoolPort {
  readonly planSearch = batched(() => this.#search());
  readonly #sender: SenderPort;
  readonly #seek: Greeter;
  /** By member. The one that was asked longest ago comes first. */
  readonly #workers = new Map<string, RemoteWorker>();
  /** The members whose session this sender has ended, and when. Their workers may not know that. */
  readonly #givenUp = new Map<string, number>();
  /** The number of workers to ask for each waiting job. */
  #breadth = 1;
  #isWidening = false;
  #hasAskedForSolo = false;

  constructor(sender: SenderPort) {
    const { channel } = sender;
    this.#sender = sender;
    this.#seek = new Greeter(channel, 'seek');
    this.#seek.greetAll();
    for (const member of channel.directory.members(channel.name)) this.onChange(member);
  }

  get size(): number {
    return this.#workers.size;
  }

  /** True when no poll is open, and no worker may return with attempts to abort. */
  get isIdle(): boolean {
    const nowMs = this.#sender.channel.timers.clock.now();
    const mayReturn = [...this.#givenUp.values()].some((lostMs) => nowMs - lostMs <= AWAY_MS);
    return !mayReturn && [...this.#workers.values()].every(({ isIdle }) => isIdle);
  }

  onQueueEmpty(): void {
    if (this.#breadth > 1) for (const worker of this.#workers.values()) worker.withdraw();
    this.#breadth = 1;
  }

  onJoin(member: string): void {
    this.#seek.greet(member);
    this.onChange(member);
  }

  /** A member has come or gone, or its offer has changed. */
  onChange(member: string): void {
    const offer = this.#offerOf(member);
    const known = this.#workers.get(member);
    if (known && known.offer === offer && this.#sender.channel.living(member)) return;
    // A session that is in use learns from its poll what has become of its jobs.
    if (known && !known.isIdle) known.check();
    else if (offer !== undefined) this.#open(member, offer);
    else if (this.#workers.delete(member)) this.planSearch();
  }

  /** A member of 0.8.0 has said that it has a worker. */
  onGreeting(member: string): void {
    if (!this.#workers.has(member) && this.#sender.channel.living(member)) this.#open(member, undefined);
  }

  onLateReport(member: string, late: LateReport): void {
    if (late.boot === this.#sender.boot) this.#workers.get(member)?.onLateReport(late);
  }

  onLost({ member, offer }: RemoteWorker, loss: Loss): void {
    const { cluster, directory, name, timers } = this.#sender.channel;
    this.#workers.delete(member);
    const nowMs = timers.clock.now();
    for (const [other, lostMs] of this.#givenUp)
      if (nowMs - lostMs > AWAY_MS && !cluster.member(other)) this.#givenUp.delete(other);
    if (loss !== 'absent') this.#givenUp.set(member, nowMs);
    else if (offer !== undefined) directory.forget(name, member, offer);
    this.onJoin(member);
    const next = this.#workers.get(member);
    if (next && loss === 'unreachable') next.isUnreachable = true;
  }

  /** Ends all sessions, and returns their jobs. */
  stop(): Job[] {
    const jobs = [...this.#workers.values()].flatMap((worker) => worker.end());
    this.#workers.clear();
    return jobs;
  }

  #offerOf(name: string): string | undefined {
    const { channel } = this.#sender;
    const member = channel.living(name);
    return member && channel.directory.offerOf(channel.name, member);
  }

  #open(member: string, offer: string | undefined): void {
    const worker = new RemoteWorker(this.#sender, this, member, offer, ++this.#sender.channel.serials.session);
    this.#workers.set(member, worker);
    // A first poll replaces the old session at the worker, which aborts its attempts and discards its results.
    if (this.#givenUp.delete(member)) worker.askForSlots();
    this.planSearch();
  }

  /** Asks further workers for a slot. One job does not ask them all, since most would reserve a slot in vain. */
  #search(): void {
    const { queue, soloQueue } = this.#sender;
    if (soloQueue.size > 0 || this.#hasAskedForSolo) this.#askForSolo();
    const unasked: RemoteWorker[] = [];
    let reachable = 0;
    for (const worker of this.#workers.values()) {
      if (worker.isUnreachable) continue;
      reachable++;
      if (!worker.isAsked) unasked.push(worker);
    }
    this.#sender.setHasWorker(reachable > 0);
    if (queue.size === 0) {
      this.onQueueEmpty();
      return;
    }
    for (const worker of unasked.splice(0, queue.size * this.#breadth - (reachable - unasked.length))) {
      this.#workers.delete(worker.member);
      this.#workers.set(worker.member, worker);
      worker.askForSlots();
    }
    if (unasked.length > 0) this.#widen();
  }

  /** Any idle worker may take a last attempt, but only one for each stops taking other jobs, and at most half of them. */
  #askForSolo(): void {
    const { size } = this.#sender.soloQueue;
    this.#hasAskedForSolo = size > 0;
    const drainers = Math.min(size, Math.ceil(this.size / 2));
    const rank = ({ isUnreachable, solo }: RemoteWorker): number => (isUnreachable ? -1 : solo);
    for (const [i, worker] of [...this.#workers.values()].sort((a, b) => rank(b) - rank(a)).entries())
      worker.askForSolo(size === 0 ? SOLO.no : i < drainers ? SOLO.drain : SOLO.ifIdle);
  }

  #widen(): void {
    if (this.#isWidening) return;
    this.#isWidening = true;
    const { queue, channel } = this.#sender;
    const { first } = queue;
    channel.timers.after(WIDEN_MS * this.#breadth, () => {
      this.#isWidening = false;
      if (first && queue.first === first) this.#breadth *= 2;
      this.#search();
    });
  }
}
