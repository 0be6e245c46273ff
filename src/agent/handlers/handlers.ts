import { runScript } from '../../cluster/seeds/run-script.ts';
import { counter, gauge, type Metric } from '../../extensions/metrics/metric.ts';
import type { Cluster, Member } from '../../index.ts';
import type { Handler, MemberEvent } from './handler.ts';
import { toUserEvent, type UserEvent } from './user-event.ts';

/** A script that runs longer is killed. */
const SCRIPT_MS = 60_000;
/** How often the agent checks for members that the cluster has forgotten, ms. */
const FORGOTTEN_MS = 10_000;

interface HandlersLog {
  debug(fields: object, message: string): void;
  warn(fields: object, message: string): void;
}

/** Maximum number of user events that wait for one handler. */
export const USER_EVENTS_MAX = 1024;

/** The input of one run of a handler script: a member event with the members it concerns, or one user event. */
type Trigger =
  | { readonly event: MemberEvent; readonly members: readonly Member[] }
  | { readonly event: 'user'; readonly user: UserEvent };

type MemberChanges = Map<string, { readonly event: MemberEvent; readonly member: Member }>;

/**
 * The events that wait for one handler while its script runs. Only the latest event of each member is kept, which
 * bounds the queue. Members with the same kind of event, such as all that have joined, are passed to one run of the
 * script. User events are not merged, and stay in order.
 */
export class HandlerQueue {
  readonly handler: Handler;
  readonly #waiting: (MemberChanges | UserEvent)[] = [];
  #changes: MemberChanges | undefined;
  #users = 0;

  constructor(handler: Handler) {
    this.handler = handler;
  }

  get waiting(): number {
    return this.#users + (this.#changes?.size ?? 0);
  }

  addMember(event: MemberEvent, member: Member): void {
    if (!this.#changes) {
      this.#changes = new Map();
      this.#waiting.push(this.#changes);
    }
    // Delete the entry first, so that the latest event goes to the end of the map's order.
    this.#changes.delete(member.name);
    this.#changes.set(member.name, { event, member });
  }

  /** Queues a user event. Returns false, and drops the event, when too many are waiting. */
  addUser(event: UserEvent): boolean {
    if (this.#users >= USER_EVENTS_MAX) return false;
    this.#users++;
    this.#waiting.push(event);
    return true;
  }

  /** Removes and returns the next triggers, one for each kind of event. Empty when nothing waits. */
  take(): Trigger[] {
    const next = this.#waiting.shift();
    if (next === undefined) return [];
    if (!(next instanceof Map)) {
      this.#users--;
      return [{ event: 'user', user: next }];
    }
    this.#changes = undefined;
    const byEvent = new Map<MemberEvent, Member[]>();
    for (const { event, member } of next.values()) {
      const members = byEvent.get(event);
      if (members) members.push(member);
      else byEvent.set(event, [member]);
    }
    return [...byEvent].map(([event, members]) => ({ event, members }));
  }
}

/**
 * Runs the operator's scripts on member events, with the same input that Serf gives its handlers. Each handler runs one
 * process at a time, and events that occur meanwhile wait for its next run.
 *
 * Handlers can be set only in the agent's settings. If they could be set over HTTP, a client could run any command.
 */
export class Handlers {
  readonly #cluster: Cluster;
  readonly #log: HandlersLog;
  readonly #killed = new AbortController();
  readonly #running = new Map<HandlerQueue, Promise<void>>();
  #queues: readonly HandlerQueue[] = [];
  #isClosed = false;
  /** The members that were dead or had left at the last call of lookForForgotten(). */
  #gone: readonly Member[] = [];
  #looking: NodeJS.Timeout | undefined;
  #self: Member;
  readonly #runs = { done: 0, failed: 0 };
  #dropped = 0;

  constructor(cluster: Cluster, log: HandlersLog, handlers: readonly Handler[]) {
    this.#cluster = cluster;
    this.#log = log;
    this.#self = cluster.self;
    this.replace(handlers);
    cluster.on('join', (member) => this.#changed('member-join', member));
    cluster.on('leave', (member) => this.#changed('member-leave', member));
    cluster.on('dead', (member) => this.#changed('member-failed', member));
    cluster.on('update', (member) => this.#changed('member-update', member));
    cluster.on('message', ({ via, data }) => {
      if (via === 'broadcast') this.broadcast(data);
    });
  }

  /** Replaces the handlers. Unchanged handlers keep their queued events, and running scripts are left to finish. */
  replace(handlers: readonly Handler[]): void {
    const known = new Map(this.#queues.map((queue) => [queue.handler.text, queue]));
    const wanted = new Map(handlers.map((handler) => [handler.text, handler]));
    this.#queues = [...wanted.values()].map((handler) => known.get(handler.text) ?? new HandlerQueue(handler));
    clearInterval(this.#looking);
    if (!this.#queues.some((queue) => queue.handler.wants('member-reap'))) return;
    this.lookForForgotten();
    this.#looking = setInterval(() => this.lookForForgotten(), FORGOTTEN_MS).unref();
  }

  /**
   * Finds the members that the cluster has forgotten. The cluster emits no event when it forgets a long-gone member, so
   * this method has to poll.
   */
  lookForForgotten(): void {
    if (this.#isClosed || this.#cluster.isStopped) return;
    const all = this.#cluster.members({ all: true });
    const names = new Set(all.map(({ name }) => name));
    for (const member of this.#gone) if (!names.has(member.name)) this.#changed('member-reap', member);
    this.#gone = all.filter(({ status }) => status === 'dead' || status === 'left');
  }

  /** Runs the handlers for a broadcast, including one that this agent has sent itself. */
  broadcast(data: Uint8Array): void {
    const event = toUserEvent(data);
    for (const queue of this.#queues) {
      if (!queue.handler.wants('user', event.name)) continue;
      if (queue.addUser(event)) this.#run(queue);
      else if (this.#dropped++ === 0) {
        this.#log.warn(
          { handler: queue.handler.shown },
          'a handler is too slow: events are dropped, /metrics counts them',
        );
      }
    }
  }

  /** Stops starting scripts, waits for the running ones, and kills them at the deadline. */
  async close(deadlineMs: number): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#looking);
    const timer = setTimeout(() => this.#killed.abort(), deadlineMs);
    await Promise.all(this.#running.values());
    clearTimeout(timer);
  }

  metrics(): Metric[] {
    const waiting = this.#queues.reduce((sum, queue) => sum + queue.waiting, 0);
    return [
      counter('hearsay_handler_runs_total', 'Event handler runs.', ['outcome', this.#runs]),
      gauge('hearsay_handler_events_waiting', 'Events that wait for a script to end.', waiting),
      counter('hearsay_handler_events_dropped_total', 'Events dropped because scripts were too slow.', this.#dropped),
    ];
  }

  #changed(event: MemberEvent, member: Member): void {
    if (member.isSelf) this.#self = member;
    for (const queue of this.#queues) {
      if (!queue.handler.wants(event)) continue;
      queue.addMember(event, member);
      this.#run(queue);
    }
  }

  #run(queue: HandlerQueue): void {
    if (this.#isClosed || this.#running.has(queue)) return;
    this.#running.set(queue, this.#work(queue));
  }

  async #work(queue: HandlerQueue): Promise<void> {
    // Wait one turn of the event loop, so that members which join together are passed to a single run of the script.
    await new Promise((resolve) => setImmediate(resolve));
    for (let next = queue.take(); next.length > 0; next = queue.take()) {
      for (const trigger of next) {
        if (!this.#isClosed && this.#queues.includes(queue)) await this.#runScript(queue.handler, trigger);
      }
    }
    this.#running.delete(queue);
  }

  async #runScript({ shown, script }: Handler, trigger: Trigger): Promise<void> {
    const { problem, stdout, stderr } = await runScript(script, {
      env: environment(this.#self, trigger),
      input: input(trigger),
      timeoutMs: SCRIPT_MS,
      signal: this.#killed.signal,
    });
    this.#runs[problem === undefined ? 'done' : 'failed']++;
    const fields = { handler: shown, event: trigger.event, output: `${stdout}${stderr}`.trimEnd() };
    if (problem === undefined) this.#log.debug(fields, 'a handler has run');
    else this.#log.warn({ ...fields, problem }, 'a handler failed');
  }
}

// The environment and standard input that Serf gives its event handlers, so that scripts written for Serf run
// unchanged.

/** The environment variables that describe an event to a handler script. */
export function environment(self: Member, trigger: Trigger): NodeJS.ProcessEnv {
  const env: NodeJS.ProcessEnv = {};
  for (const [tag, value] of Object.entries(self.tags))
    env[`SERF_TAG_${tag.toUpperCase().replace(/[^A-Z0-9_]/g, '_')}`] = text(value);
  env['SERF_EVENT'] = trigger.event;
  env['SERF_SELF_NAME'] = text(self.name);
  env['SERF_SELF_ROLE'] = text(self.tags['role'] ?? '');
  if (trigger.event === 'user') {
    env['SERF_USER_EVENT'] = trigger.user.name;
    // Serf passes its Lamport time here. hearsay has none, so it passes the wall clock, which also grows from event to
    // event.
    env['SERF_USER_LTIME'] = String(Date.now());
  }
  return env;
}

/**
 * Builds a script's standard input. For a member event it has one line per member, with the name, address, role and
 * tags. For a user event it is the payload.
 */
export function input(trigger: Trigger): string | Uint8Array {
  if (trigger.event !== 'user') return trigger.members.map(line).join('');
  const { payload } = trigger.user;
  // The shell's `read` needs a terminating newline.
  return payload.length === 0 || payload.at(-1) === 10 ? payload : Buffer.concat([payload, Buffer.from('\n')]);
}

function line({ name, host, tags }: Member): string {
  const pairs = Object.entries(tags).map(([tag, value]) => `${tag}=${value}`);
  return `${[name, host, tags['role'] ?? '', pairs.join(',')].map(field).join('\t')}\n`;
}

/** Names and tags are untrusted, so escape the separators of fields and of members. */
function field(value: string): string {
  return value.replaceAll('\t', '\\t').replaceAll('\n', '\\n');
}

/** Makes a text safe for an environment variable, which cannot hold a zero byte. */
function text(value: string): string {
  return value.replaceAll('\0', '');
}
