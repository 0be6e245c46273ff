import type { AgentContext } from '../../../src/agent/context.ts';
import { FailedMembers } from '../../../src/agent/services/failed-members.ts';
import { ServiceHealth } from '../../../src/agent/services/service-health.ts';
import type { Clock } from '../../../src/core/util/clock.ts';
import { EventBuffer } from '../../../src/core/util/event-buffer.ts';
import type { Agreement, ClusterEvent, Member, MemberStatus, SuspicionReport } from '../../../src/index.ts';

/** Time that passes when the test says so. */
export class TestClock implements Clock {
  #now = 0;
  readonly #timers = new Set<{ readonly at: number; readonly run: () => void }>();

  now(): number {
    return this.#now;
  }

  /** How many are waiting. */
  get timers(): number {
    return this.#timers.size;
  }

  wallMs(): number {
    return 1_800_000_000_000 + this.#now;
  }

  soon(run: () => void): void {
    this.after(0, run);
  }

  after(ms: number, run: () => void): () => void {
    const timer = { at: this.#now + ms, run };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  }

  during<T>(promise: Promise<T>): Promise<T> {
    return promise;
  }

  /** Lets so much time pass. What waits for promises gets its turn after each timer. */
  async pass(ms: number): Promise<void> {
    const end = this.#now + ms;
    for (;;) {
      await new Promise(setImmediate);
      let next = { at: Number.POSITIVE_INFINITY, run: (): void => undefined };
      for (const timer of this.#timers) if (timer.at < next.at) next = timer;
      if (next.at > end) break;
      this.#timers.delete(next);
      this.#now = Math.max(this.#now, next.at);
      next.run();
    }
    this.#now = end;
  }
}

const EVENTS = { alive: 'join', suspect: 'suspect', dead: 'dead', left: 'leave' } as const;

/** A cluster whose members are what the test says. */
export class StubCluster {
  readonly name = 'self';
  readonly backend = { name: 'js' } as const;
  readonly isStopped = false;
  #members = new Map<string, Member>();
  #list: readonly Member[] | undefined;
  readonly #buffers: EventBuffer<ClusterEvent>[] = [];
  /** How often the engine's thread was asked for something. */
  asked = 0;
  trips: Record<string, number> = {};
  agreement: Agreement = { asked: 0, answered: 0, same: 0, differ: 0, behind: [], newsMs: 1000 };
  suspicions: SuspicionReport[] = [];

  constructor() {
    this.set('self', 'alive');
  }

  get self(): Member {
    return this.#members.get('self') as Member;
  }

  /** Makes or changes a member, and tells the event that belongs to its status. */
  set(name: string, status: MemberStatus, tags: Record<string, string> = {}, details: Partial<Member> = {}): void {
    const member = {
      name,
      status,
      tags,
      address: '127.0.0.1:1',
      incarnation: 1,
      versions: [1, 5, 2, 0, 0, 0],
      extended: true,
      startedAt: Number.MAX_SAFE_INTEGER,
      stalled: false,
      ...details,
    } as Member;
    this.#members.set(name, member);
    this.#list = undefined;
    for (const buffer of this.#buffers) buffer.push({ type: EVENTS[status], member });
  }

  /** The engine forgets members without an event. */
  forget(name: string): void {
    this.#members.delete(name);
    this.#list = undefined;
  }

  members(): readonly Member[] {
    this.#list ??= [...this.#members.values()];
    return this.#list;
  }

  on(): void {}

  events(): EventBuffer<ClusterEvent> {
    const buffer = new EventBuffer<ClusterEvent>(10_000, () => undefined);
    this.#buffers.push(buffer);
    return buffer;
  }

  tell(event: ClusterEvent): void {
    for (const buffer of this.#buffers) buffer.push(event);
  }

  async stats(): Promise<object> {
    this.asked++;
    return { health: 0 };
  }

  readonly admin = {
    roundTrips: async () => new Map(Object.entries(this.trips)),
    agreement: async () => this.agreement,
    suspicions: async () => this.suspicions,
  };
}

export function contextOf(cluster: StubCluster): AgentContext {
  const failed = new FailedMembers(cluster as never);
  const catalog = { failed, health: new ServiceHealth(failed) };
  const shards = { all: [], refresh: async () => undefined };
  return {
    cluster,
    catalog,
    shards,
    programs: { problems: [], read: async () => undefined },
    version: '1.2.3',
    startedAt: 0,
    settings: {},
    state: 'ready',
  } as unknown as AgentContext;
}
