import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual, promisify } from 'node:util';
import { gzip } from 'node:zlib';
import { BoundedMap } from '../../core/util/bounded-map.ts';
import type { Clock } from '../../core/util/clock.ts';
import type { Member, SuspicionReport } from '../../index.ts';
import { saidTags } from '../api/member-shape.ts';
import type { AgentContext } from '../context.ts';
import type { Channel, HttpServer, Viewer } from '../http/port.ts';
import { Columns } from './columns.ts';
import { checkEventKind, EVENT_KINDS, latestEvents } from './events.ts';
import { EVENTS_MAX, History } from './history.ts';
import { Inquiries } from './inquiries.ts';
import type {
  AgentInfo,
  Change,
  LiveEvent,
  LiveEventKind,
  MemberDetails,
  Snapshot,
  Summary,
  Suspicion,
} from './messages.ts';
import { currentProblemsOf, problemsOf } from './shard-words.ts';
import { beginningOf, instanceText, TEXT_MAX } from './text.ts';

export const LIVE_PATH = '/v1/hearsay/live';
/** Changes are batched for this long, ms. The first change after an idle period is sent at once. */
export const CHANGE_MS = 250;
/** The batching time while no viewer is connected, ms. */
const UNWATCHED_MS = 5000;
/** The longest interval between two messages to a viewer, ms. If nothing has changed, an empty message is sent. */
const HEARTBEAT_MS = 2000;
/** How long an outdated snapshot is still served, ms. That is safe because viewers also get the changes since then. */
const SNAPSHOT_MS = 1000;
/**
 * Maximum number of Change messages that are buffered so that a new viewer can catch up from the last snapshot. With
 * more, the snapshot is discarded.
 */
const RECENT_MAX = 64;
/** Maximum number of disagreeing members, and of down services, whose names are sent to viewers. */
const NAMED_MAX = 16;

/** Maximum number of failed members whose pruning is told apart from a leave. */
const FAILED_MAX = 16_384;

const SUSPICION_EVENTS: ReadonlySet<LiveEventKind> = new Set(['suspected', 'answered', 'failed', 'left']);

const compress = promisify(gzip);

/**
 * An event that has not been sent to viewers yet. It refers to its member by name, because a new member gets its id
 * only when the member list is next read.
 */
interface Happening extends Omit<LiveEvent, 'id'> {
  /** '' when it is about no member. */
  readonly name: string;
}

/** A serialized snapshot. It is built once and shared by all viewers. */
export interface PackedSnapshot {
  readonly etag: string;
  readonly json: string;
  /** The JSON, compressed. */
  readonly gzip: Promise<Uint8Array>;
}

/**
 * The state of the cluster as viewers (dashboards and other WebSocket clients) see it. All viewers share one View, so
 * its cost does not depend on their number: the members are read from shared memory, each change is serialized once,
 * and each snapshot is compressed once. The engine's thread gets only three small requests every ten seconds (see
 * Inquiries), and only while a viewer is connected.
 */
export class View implements Channel {
  readonly path = LIVE_PATH;
  readonly #agent: AgentContext;
  readonly #clock: Clock;
  readonly #history = new History();
  #server: Pick<HttpServer, 'kind' | 'publish'> | undefined;
  readonly #viewers = new Set<Viewer>();
  readonly #failed = new BoundedMap<string, true>(FAILED_MAX);
  #columns = new Columns();
  #run = newRun();
  /** The sequence number of the last Change message. */
  #number = 0;
  /** When the last Change message with member changes or events was built. The batching delay counts from then. */
  #changedAt = Number.NEGATIVE_INFINITY;
  readonly #lostZones = new Set<string>();
  /** The summary as last sent. */
  #summary: Summary = { alive: 0, suspected: 0, failed: 0, left: 0, blocked: 0, health: 0 };
  readonly #inquiries: Inquiries;
  /** The events that wait for the next Change message. */
  #events: Happening[] = [];
  readonly #since = new Map<string, number>();
  #cancelTimer: (() => void) | undefined;
  #timerAt = 0;
  #snapshot: (PackedSnapshot & { readonly number: number; readonly madeAt: number }) | undefined;
  /** The serialized Change messages since the last snapshot. They are replayed to each new viewer. */
  #recent: string[] = [];
  /**
   * True when a change has been sent since the snapshot was built. The empty changes that serve as heartbeats do not
   * count.
   */
  #isOutdated = false;

  constructor(agent: AgentContext, clock: Clock) {
    this.#agent = agent;
    this.#clock = clock;
    this.#inquiries = new Inquiries(
      agent.cluster,
      clock,
      () => this.#viewers.size > 0,
      () => this.#scheduleUpdate(),
      () => this.#living(),
    );
    agent.catalog.health.follow(
      (instance, before) =>
        this.#add({
          at: clock.wallMs(),
          kind: checkEventKind(instance.ownStatus, before),
          name: instance.member,
          text: instanceText(instance),
        }),
      () => this.#scheduleUpdate(),
    );
    agent.shards.onEvent = (event) => this.#add({ at: clock.wallMs(), ...event });
    void this.#follow();
    this.#schedule(0);
  }

  /** Sets the server through which changes are sent to the viewers. */
  publishOn(server: Pick<HttpServer, 'kind' | 'publish'>): void {
    this.#server = server;
  }

  opened(viewer: Viewer): void {
    this.#viewers.add(viewer);
    for (const change of this.#recent) viewer.send(change);
    void this.#inquiries.lookAtSuspicions();
    // Ask now, so that the first viewer sees at once whether all members agree on the member list.
    void this.#inquiries.look();
    void this.#agent.shards.refresh();
    void this.#agent.programs.read().then(() => this.#agent.programs.problems.length > 0 && this.#scheduleUpdate());
    this.#schedule(this.#events.length > 0 ? 0 : HEARTBEAT_MS);
  }

  closed(viewer: Viewer): void {
    this.#viewers.delete(viewer);
  }

  /** Makes all viewers connect again, so that their tokens are checked again. */
  disconnect(): void {
    for (const viewer of this.#viewers) viewer.close(1012, 'the tokens have changed');
  }

  /** Returns a snapshot of the members and the recent events. It is at most a second old. */
  snapshot(): PackedSnapshot {
    this.#refresh();
    const now = this.#clock.now();
    if (this.#snapshot && (!this.#isOutdated || now - this.#snapshot.madeAt < SNAPSHOT_MS)) return this.#snapshot;
    const json = JSON.stringify(this.#describe());
    const packed = compress(json);
    // Prevent an unhandled rejection. Callers that await `gzip` still get the error.
    packed.catch(() => undefined);
    this.#snapshot = {
      etag: `"${this.#run}-${this.#number}"`,
      json,
      gzip: packed,
      number: this.#number,
      madeAt: now,
    };
    this.#recent = [];
    this.#isOutdated = false;
    return this.#snapshot;
  }

  /** What the view knows of a member. */
  details(member: Member): Omit<MemberDetails, 'services' | 'suspicion'> {
    this.#refresh();
    const { name, address, incarnation, failure } = member;
    const id = this.#columns.idOf(name);
    const { state = 'a', since = 0, trip = -1, version = 0 } = this.#columns.get(id) ?? {};
    return {
      id,
      name,
      address,
      state,
      since,
      ...(failure && { failure }),
      incarnation,
      tags: saidTags(member),
      version: this.#columns.dictionaries.versions[version] ?? '',
      ...(trip < 0 ? {} : { tripMs: trip / 100 }),
      events: this.#history.events.filter((event) => event.id === id && event.kind !== 'message'),
    };
  }

  /**
   * Applies pending changes before a request is answered. While no viewer is connected, they would otherwise wait for
   * up to UNWATCHED_MS.
   */
  #refresh(): void {
    if (this.#clock.now() - this.#changedAt >= CHANGE_MS) this.#change();
  }

  async #follow(): Promise<void> {
    for await (const event of this.#agent.cluster.events({ capacity: 16_384 })) {
      const at = this.#clock.wallMs();
      if (event.type === 'layer') continue;
      if ('zone' in event) {
        if (event.type === 'zoneUnreachable') this.#lostZones.add(event.zone);
        else this.#lostZones.delete(event.zone);
        this.#scheduleUpdate();
        continue;
      }
      if (event.type === 'message') {
        // Queue a message event only below EVENTS_MAX. Programs may send any number of messages, and viewers never get
        // more than EVENTS_MAX events at once.
        if (this.#events.length < EVENTS_MAX)
          this.#add({ at, kind: 'message', name: event.message.from, text: shownText(event.message.data) });
      } else if (event.type === 'conflict') {
        this.#add({ at, kind: 'conflict', name: event.conflict.member.name, text: event.conflict.other });
      } else {
        this.#since.set(event.member.name, at);
        const { name, failure } = event.member;
        const isPruned = this.#failed.delete(name) && event.type === 'leave';
        if (event.type === 'dead') this.#failed.set(name, true);
        this.#add({
          at,
          kind: EVENT_KINDS[event.type],
          name,
          ...(failure && { text: failure }),
          ...(isPruned && { isPruned }),
        });
      }
    }
    this.#cancelTimer?.();
  }

  #add(event: Happening): void {
    this.#events.push(event);
    if (SUSPICION_EVENTS.has(event.kind)) void this.#inquiries.lookAtSuspicions();
    this.#scheduleUpdate();
  }

  /** Schedules a message to the viewers: at once after an idle period, else batched with what follows. */
  #scheduleUpdate(): void {
    const waitMs = this.#viewers.size > 0 ? CHANGE_MS : UNWATCHED_MS;
    this.#schedule(this.#changedAt + waitMs - this.#clock.now());
  }

  /** Schedules a call of #change() in `waitMs`, unless one is already due earlier. */
  #schedule(waitMs: number): void {
    const at = this.#clock.now() + Math.max(0, waitMs);
    if (this.#cancelTimer && this.#timerAt <= at) return;
    this.#cancelTimer?.();
    this.#timerAt = at;
    this.#cancelTimer = this.#clock.after(Math.max(0, waitMs), () => {
      this.#cancelTimer = undefined;
      this.#change();
      if (this.#viewers.size > 0) this.#schedule(HEARTBEAT_MS);
    });
  }

  /** Reads the changes and sends them to the viewers. */
  #change(): void {
    if (this.#agent.cluster.isStopped) return;
    const at = this.#clock.wallMs();
    const { failed } = this.#agent.catalog;
    const members = this.#columns.update(
      failed.members,
      (name) => this.#since.get(name) ?? failed.failedAt(name) ?? at,
    );
    this.#since.clear();
    const events = this.#events.splice(0).map(({ name, ...event }) => ({ ...event, id: this.#columns.idOf(name) }));
    this.#history.add(events);
    const trips = this.#columns.updateTrips(this.#inquiries.takeTrips());
    const suspicions = this.#inquiries.takeSuspicions();
    const summary = this.#summarize();
    if (this.#viewers.size > 0) {
      void this.#inquiries.look();
      void this.#agent.shards.refresh();
      void this.#agent.programs.read();
    }
    const update: Omit<Change, 'run' | 'number' | 'at'> = {
      ...members,
      ...(trips.length > 0 ? { trips } : {}),
      ...(isDeepStrictEqual(summary, this.#summary) ? {} : { summary }),
      ...(events.length > 0 ? { events: latestEvents(events, EVENTS_MAX) } : {}),
      ...(suspicions.length > 0 ? { suspicions: suspicions.map((one) => this.withId(one)) } : {}),
    };
    this.#summary = summary;
    const hasUpdate = Object.keys(update).length > 0;
    // Only member changes and events start the batching delay. Heartbeats and the results of inquiries do not.
    if (Object.keys(members).length + events.length > 0) this.#changedAt = this.#clock.now();
    if (!hasUpdate && this.#viewers.size === 0) return;
    this.#isOutdated ||= hasUpdate;
    this.#publish({ run: this.#run, number: ++this.#number, at, ...update });
    if (this.#columns.isWasteful) this.#beginAnew();
  }

  #publish(change: Change): void {
    if (this.#viewers.size === 0 && !this.#snapshot) return;
    const text = JSON.stringify(change);
    this.#recent.push(text);
    if (this.#recent.length > RECENT_MAX) this.#forgetSnapshot();
    if (this.#viewers.size > 0) this.#server?.publish(this.path, text);
  }

  #forgetSnapshot(): void {
    this.#snapshot = undefined;
    this.#recent = [];
  }

  /**
   * Gives all members new ids, which frees the rows of removed members. It also changes `run`, which tells viewers that
   * their ids are invalid and that they must fetch a new snapshot.
   */
  #beginAnew(): void {
    const before = this.#columns;
    this.#columns = new Columns();
    const { failed } = this.#agent.catalog;
    this.#columns.update(failed.members, (name) => failed.failedAt(name) ?? this.#clock.wallMs());
    this.#history.renumber((id) => this.#columns.idOf(before.get(id)?.name ?? ''));
    this.#run = newRun();
    this.#forgetSnapshot();
    this.#publish({ run: this.#run, number: ++this.#number, at: this.#clock.wallMs() });
  }

  #summarize(): Summary {
    const columns = this.#columns;
    const blocked = columns.count('b');
    const { health, registry, recalling } = this.#agent.catalog;
    const { down, degraded } = health;
    const shards = this.#agent.shards.all.map((status) => this.#agent.programs.withActivity(status));
    const problems = shards.flatMap(problemsOf);
    const found = this.#agent.programs.problems;
    const past = shards.every((one) => currentProblemsOf(one).length === 0) && ({ arePast: true } as const);
    return {
      alive: columns.count('a') + blocked,
      suspected: columns.count('s'),
      failed: columns.count('f'),
      left: columns.count('l'),
      blocked,
      health: this.#inquiries.health,
      ...((!registry || recalling) && { isJoining: true }),
      ...(this.#lostZones.size > 0 && { lostZones: [...this.#lostZones].sort() }),
      ...(down.length > 0 && { downServices: { count: down.length, names: down.slice(0, NAMED_MAX) } }),
      ...(degraded.length > 0 && { degradedServices: { count: degraded.length, names: degraded.slice(0, NAMED_MAX) } }),
      ...(problems.length > 0 && {
        shardProblems: { count: problems.length, texts: problems.slice(0, NAMED_MAX), ...past },
      }),
      ...(found.length > 0 && { programProblems: { count: found.length, first: found.slice(0, NAMED_MAX) } }),
      ...this.#describeAgreement(),
    };
  }

  #living(): number {
    return this.#columns.count('a') + this.#columns.count('b') + this.#columns.count('s');
  }

  #describeAgreement(): Pick<Summary, 'agreement'> {
    const { agreement } = this.#inquiries;
    if (!agreement || this.#inquiries.isOutdated) return {};
    const { at, asked, answered, differ, behind } = agreement;
    // Members that lack only the latest updates count as agreeing.
    const agree = answered - differ;
    const ids = behind.map((name) => this.#columns.idOf(name)).filter((id) => id >= 0);
    return { agreement: { at, asked, answered, agree, behind: ids.slice(0, NAMED_MAX) } };
  }

  /** The id by which viewers refer to a member; -1 when there is no such member. */
  idOf(name: string): number {
    return this.#columns.idOf(name);
  }

  /** Adds the id of the suspected member to a report, because viewers refer to members by id. */
  withId(suspicion: SuspicionReport): Suspicion {
    return { id: this.#columns.idOf(suspicion.name), ...suspicion };
  }

  #describe(): Snapshot {
    const at = this.#clock.wallMs();
    return {
      run: this.#run,
      number: this.#number,
      at,
      agent: this.#describeAgent(),
      dictionaries: this.#columns.dictionaries,
      members: this.#columns.all,
      summary: this.#summary,
      events: this.#history.events,
      suspicions: this.#inquiries.waiting.map((one) => this.withId(one)),
      lastHour: this.#history.lastHour(at),
    };
  }

  #describeAgent(): AgentInfo {
    const { cluster, version, startedAt, settings } = this.#agent;
    return {
      self: this.#columns.idOf(cluster.name),
      name: cluster.name,
      address: cluster.self.address,
      version,
      backend: cluster.backend.name,
      server: this.#server?.kind ?? 'node',
      profile: String(settings['profile']?.value ?? ''),
      startedAt,
      newsMs: this.#inquiries.agreement?.newsMs ?? 0,
      isReadOnly: settings['httpTokens']?.value === undefined,
    };
  }
}

function newRun(): string {
  return randomBytes(6).toString('base64url');
}

function shownText(data: Uint8Array): string {
  const text = beginningOf(data);
  if (text === undefined) return `${data.length} bytes`;
  return data.length > TEXT_MAX ? `${text}… (${data.length} bytes)` : text;
}
