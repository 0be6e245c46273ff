import type { ClusterMap } from '../../../cluster/api/maps/map.ts';
import type { Cluster } from '../../../cluster/cluster.ts';
import type { Member } from '../../../cluster/members/member.ts';
import { latin1, textOf } from '../../../core/util/bytes.ts';

/** The operations that a program can be asked to run. */
export type Operation =
  | { readonly kind: 'write'; readonly key: string; readonly version: number }
  | { readonly kind: 'count' }
  /** Asks all living members. */
  | { readonly kind: 'ask'; readonly id: CallId }
  | { readonly kind: 'broadcast'; readonly id: CallId; readonly bytes: number; readonly isOrdered: boolean }
  | { readonly kind: 'send'; readonly id: CallId; readonly to: readonly string[]; readonly isReliable: boolean }
  /** Replaces the program's registered service instance by one on another port. */
  | { readonly kind: 'register'; readonly id: CallId; readonly port: number }
  | { readonly kind: 'rotate'; readonly id: CallId; readonly key: string; readonly isHealthy: boolean }
  | { readonly kind: 'listKeys' }
  /** While `isOn` is true, the program reports each instance that its registry stops offering. */
  | { readonly kind: 'watch'; readonly isOn: boolean };

export const SERVICE = 'web';
const MAP = 'chaos';
const COUNTER = 'count';
const ID_BYTES_MAX = 64;

type Services = { [SERVICE]: { startedAt: number } };

// What a chaos run records. Entries are plain data, so that they can cross process boundaries as JSON.

/** One process of a member: `name#n`, where n counts the starts under that name. */
export type ProcessId = string;

/** One call of the workload: `processId/n`. It is also the payload, so a receiver knows the true sender. */
export type CallId = string;

export type CallKind = 'ask' | 'broadcast' | 'send' | 'register' | 'rotate';

/** What one member sees. */
export interface View {
  readonly processId: ProcessId;
  readonly startedAt: number;
  /** `name status startedAt` of each living member, sorted. */
  readonly members: readonly string[];
  readonly oldest: string;
  /** The workload's map: the version of each key. */
  readonly versions: Readonly<Record<string, number>>;
  /** The value of the workload's counter. */
  readonly count: number;
  /**
   * `instances` holds the ids of all service instances in this member's registry, sorted. `ownInstances` holds the ids
   * of those that the member has registered itself.
   */
  readonly instances: readonly string[];
  readonly ownInstances: readonly string[];
  /** This member's calls that have neither resolved nor rejected yet. */
  readonly openCalls: readonly CallId[];
}

/** What a program reports. */
export type Report =
  | { readonly type: 'call'; readonly id: CallId; readonly kind: CallKind; readonly isOrdered: boolean }
  | { readonly type: 'resolved'; readonly id: CallId; readonly delivered?: number }
  | { readonly type: 'rejected'; readonly id: CallId; readonly code: string; readonly message: string }
  /** A message or request has arrived, and the library says that `from` sent it. */
  | { readonly type: 'received'; readonly id: CallId; readonly from: string }
  /** An answer has arrived. `member` is its sender according to the library, and `by` according to its payload. */
  | { readonly type: 'answered'; readonly id: CallId; readonly member: string; readonly by: ProcessId }
  /** The map has changed, by a local write or by replication. */
  | { readonly type: 'stored'; readonly key: string; readonly version: number; readonly isLocal: boolean }
  /** The program is about to add 1 to the workload's counter. */
  | { readonly type: 'counted' }
  /** A member has just rejoined, and the registry still offers an instance that its previous process registered. */
  | { readonly type: 'ghost'; readonly instance: string }
  /** The program's keys.rotate() has resolved. `isHealthy` is true when it was called in a healthy cluster. */
  | { readonly type: 'rotated'; readonly key: string; readonly isComplete: boolean; readonly isHealthy: boolean }
  /** The member's encryption keys after a rotation, as base64. */
  | { readonly type: 'keys'; readonly keys: readonly string[] }
  /** The registry has stopped offering an instance while this member was cut off from all others. */
  | { readonly type: 'dropped'; readonly instance: string }
  | { readonly type: 'event'; readonly event: string; readonly member: string; readonly failure?: string | undefined }
  | { readonly type: 'warning'; readonly code: string; readonly message: string };

export type Entry = { readonly atMs: number } & (
  | ({ readonly processId: ProcessId } & (Report | { readonly type: 'started' | 'ended' }))
  /** The network is healthy, and the cluster has agreed or has run out of time. */
  | { readonly type: 'checkpoint'; readonly views: readonly View[] }
  /** These calls were made in a healthy cluster, so each must have reached all the listed processes. */
  | { readonly type: 'rollCall'; readonly calls: readonly CallId[]; readonly processIds: readonly ProcessId[] }
);

/** The version that is recorded for a deleted key. It is the highest, because a deleted key is never written again. */
export const DELETED = Number.MAX_SAFE_INTEGER;

export function nameOf(processId: ProcessId): string {
  return processId.slice(0, processId.lastIndexOf('#'));
}

export function callerOf(id: CallId): ProcessId {
  return id.slice(0, id.lastIndexOf('/'));
}

/** The application of each member in a chaos run. It uses the public API only, and reports what it sees. */
export class Program {
  readonly #cluster: Cluster;
  readonly #processId: ProcessId;
  readonly #report: (report: Report) => void;
  readonly #map: ClusterMap;
  readonly #openCalls = new Set<CallId>();
  readonly #seenNames = new Set<string>();
  #registering: Promise<unknown> = Promise.resolve();
  #watching: AbortController | undefined;

  constructor(cluster: Cluster, processId: ProcessId, report: (report: Report) => void) {
    this.#cluster = cluster;
    this.#processId = processId;
    this.#report = report;
    this.#map = cluster.map(MAP);
    this.#map.on('change', ({ space, key, value, isLocal }) => {
      if (space !== 'shared') return;
      report({ type: 'stored', key, version: value === undefined ? DELETED : Number(textOf(value)), isLocal });
    });
    cluster.registry();
    cluster.answer(({ from, data }) => {
      report({ type: 'received', id: idOf(data), from });
      return processId;
    });
    cluster.on('message', ({ from, data }) => report({ type: 'received', id: idOf(data), from }));
    cluster.on('join', (member) => this.#lookForGhosts(member));
    for (const event of ['suspect', 'dead'] as const)
      cluster.on(event, ({ name, failure }) => report({ type: 'event', event, member: name, failure }));
    cluster.on('conflict', ({ member }) => report({ type: 'event', event: 'conflict', member: member.name }));
    cluster.on('rejoined', () => report({ type: 'event', event: 'rejoined', member: cluster.name }));
  }

  perform(operation: Operation): void {
    const cluster = this.#cluster;
    if (operation.kind === 'write') {
      const { key, version } = operation;
      // A new replica may delete a key that it has not received yet. Only the others get an event for that.
      if (version === DELETED && !this.#map.has(key)) this.#report({ type: 'stored', key, version, isLocal: true });
      if (version === DELETED) this.#map.delete(key);
      else this.#map.set(key, String(version));
      return;
    }
    if (operation.kind === 'count') {
      this.#report({ type: 'counted' });
      this.#map.counter(COUNTER).add();
      return;
    }
    if (operation.kind === 'watch') {
      this.#watching?.abort();
      if (operation.isOn) void this.#watch();
      return;
    }
    if (operation.kind === 'listKeys') {
      const base64 = (key: Uint8Array): string => btoa(latin1(key));
      void cluster.keys.list().then((keys) => this.#report({ type: 'keys', keys: keys.map(base64) }));
      return;
    }
    const { id, kind } = operation;
    const isOrdered = kind === 'broadcast' && operation.isOrdered;
    void this.#call(id, kind, isOrdered, async () => {
      switch (operation.kind) {
        case 'ask':
          for (const [member, by] of (await cluster.ask(cluster.members(), id)).answers)
            this.#report({ type: 'answered', id, member, by: textOf(by) });
          return undefined;
        case 'broadcast':
          return (await cluster.broadcast(id.padEnd(operation.bytes), isOrdered ? { order: 'sender' } : {})).delivered;
        case 'send':
          await Promise.all(operation.to.map((to) => cluster.send(to, id, { reliable: operation.isReliable })));
          return undefined;
        case 'register':
          this.#registering = this.#registering.then(() => this.#register(operation.port));
          await this.#registering;
          return undefined;
        case 'rotate': {
          const { key, isHealthy } = operation;
          const { isComplete } = await cluster.keys.rotate(key);
          this.#report({ type: 'rotated', key, isComplete, isHealthy });
          return undefined;
        }
      }
    });
  }

  view(): View {
    const cluster = this.#cluster;
    const registry = cluster.registry();
    return {
      processId: this.#processId,
      startedAt: cluster.self.startedAt ?? 0,
      members: cluster
        .members()
        .map(({ name, status, startedAt }) => `${name} ${status} ${startedAt}`)
        .sort(),
      oldest: cluster.oldest()?.name ?? '',
      versions: Object.fromEntries([...this.#map.entries()].map(([key, value]) => [key, Number(textOf(value))])),
      count: this.#map.counter(COUNTER).value,
      instances: registry
        .instances(SERVICE)
        .map(({ id }) => id)
        .sort(),
      ownInstances: registry.own.map(({ key }) => `${cluster.name}/${key}`),
      openCalls: [...this.#openCalls],
    };
  }

  async #call(id: CallId, kind: CallKind, isOrdered: boolean, call: () => Promise<number | undefined>): Promise<void> {
    this.#openCalls.add(id);
    this.#report({ type: 'call', id, kind, isOrdered });
    try {
      const delivered = await call();
      this.#report({ type: 'resolved', id, ...(delivered !== undefined && { delivered }) });
    } catch (error) {
      const { code = '', message } = error as Error & { code?: string };
      this.#report({ type: 'rejected', id, code, message });
    }
    this.#openCalls.delete(id);
  }

  async #register(port: number): Promise<void> {
    const registry = this.#cluster.registry<Services>();
    const earlier = [...registry.own];
    await registry.register({ name: SERVICE, port, meta: { startedAt: this.#cluster.self.startedAt ?? 0 } });
    await Promise.all(earlier.map((registration) => registration.close()));
  }

  async #watch(): Promise<void> {
    this.#watching = new AbortController();
    for await (const { removed } of this.#cluster.registry().watch(SERVICE, { signal: this.#watching.signal }))
      for (const { id } of removed) this.#report({ type: 'dropped', instance: id });
  }

  #lookForGhosts({ name, startedAt = 0 }: Member): void {
    if (!this.#seenNames.has(name)) {
      this.#seenNames.add(name);
      return;
    }
    for (const { id, member, meta } of this.#cluster.registry<Services>().instances(SERVICE))
      if (member === name && meta.startedAt < startedAt) this.#report({ type: 'ghost', instance: id });
  }
}

function idOf(payload: Uint8Array): CallId {
  return textOf(payload.subarray(0, ID_BYTES_MAX)).trimEnd();
}
