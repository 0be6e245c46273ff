import { type Handler, SERVICE } from '../../core/calls/request.ts';
import { Caller } from './caller.ts';
import { Contacts } from './contacts.ts';
import { Context, callerRecord } from './context.ts';
import { Discovery } from './discovery.ts';
import { recordOf } from './hosts.ts';
import { encodeReply, jsonOf, nameOf, parseCall, parseControl } from './messages.ts';
import { NAME_PATTERN, SHARD_NAMES_MAX } from './names.ts';
import type { ShardsPort } from './port.ts';
import { type HostSettings, ShardHost, type SharedByHosts } from './shard-host.ts';
import { surveyStatus } from './status.ts';
import type { ShardStats, ShardsStatus } from './types.ts';

/** How long an overview waits for the first synchronization of the map of hosts, ms. */
const OVERVIEW_SYNC_MS = 2000;

/** The roles of this member for one named set of shards. It is always a caller, and possibly a host. */
export class Group {
  readonly context: Context;
  readonly caller: Caller;
  host: ShardHost | undefined;
  readonly #shared: SharedByHosts;

  constructor(name: string, port: ShardsPort, shared: SharedByHosts) {
    this.context = new Context(name, port);
    this.caller = new Caller(this.context);
    this.#shared = shared;
  }

  get stats(): ShardStats {
    const { name, counters, hosts, clock } = this.context;
    const copies = this.host?.copies.all() ?? [];
    const open = copies.filter(({ phase }) => phase === 'open').length;
    const quorum = this.host && { hasQuorum: this.host.hasQuorum };
    const storeError = this.host?.standby.storeError;
    const storeLatency = this.host?.standby.storeLatency?.snapshot;
    const alarms = this.host?.hooks?.alarmStats();
    const hooks = this.host?.hooks;
    const values = copies.flatMap(({ activation }) => activation?.value ?? []);
    return {
      name,
      count: hosts.view.size,
      hosts: hosts.view.hosts.length,
      open,
      moving: copies.length - open,
      latency: this.caller.latency.snapshot,
      failedByCode: { ...this.caller.failedByCode },
      recentCalls: this.caller.recentCalls.count(clock.now()),
      recentErrors: this.caller.recentErrors.count(clock.now()),
      ...(hooks && { actors: values.reduce<number>((sum, shard) => sum + hooks.countLoaded(shard), 0) }),
      ...quorum,
      ...(storeError !== undefined && { storeError }),
      ...(storeLatency && { storeLatency }),
      ...(alarms && { alarms }),
      ...counters,
    };
  }

  becomeHost(settings: HostSettings): ShardHost {
    this.host = new ShardHost(this.context, settings, this.#shared);
    return this.host;
  }

  onCall(from: string, body: Uint8Array, reply: (body: Uint8Array | undefined) => void): void {
    const call = parseCall(body, this.host?.hooks !== undefined);
    if (!call) this.context.noteMalformed(from);
    if (call && this.host) this.host.call(from, call, reply);
    else reply(undefined);
  }

  async onControl(from: string, body: Uint8Array): Promise<Uint8Array | undefined> {
    const { context } = this;
    const request = parseControl(body);
    if (!request) {
      context.noteMalformed(from);
      return undefined;
    }
    context.hosts.learn(from, request.record, true);
    const fields = await this.host?.control(from, request.record, request.control, request.state);
    return encodeReply(context.record, fields ?? {});
  }

  stop(): void {
    this.context.stop();
    this.caller.stop();
    this.host?.stop();
  }
}

/** The shards and singletons of one member, by name. */
export class Groups {
  readonly all = new Map<string, Group>();
  readonly #port: ShardsPort;
  readonly #shared: SharedByHosts;
  /**
   * The groups that this member has not opened, and that overview() has created only to read their status. They are
   * kept because they remember hosts that are no longer in the replicated map of hosts.
   */
  readonly #observed = new Map<string, Group>();
  #sync: Promise<unknown> | undefined;

  constructor(port: ShardsPort) {
    this.#port = port;
    this.#shared = { contacts: new Contacts(port), discovery: new Discovery(port) };
    port.map.onRecord((member, name, record) => learn(this.all.get(name) ?? this.#observed.get(name), member, record));
    void this.#synced();
  }

  open(name: string): Group {
    const group = this.all.get(name) ?? this.#create(name);
    this.all.set(name, group);
    this.#observed.delete(name);
    return group;
  }

  handler(service: number): Handler | undefined {
    if (service === SERVICE.shardCalls) return this.#onCall;
    return service === SERVICE.shardControl ? this.#onControl : undefined;
  }

  onMemberChange(member: string): void {
    this.#shared.discovery.onMemberChange(member);
    for (const { context } of this.#groups) context.hosts.onMemberChange(member);
  }

  onZoneChange(): void {
    for (const { context } of this.#groups) context.hosts.onZoneChange();
  }

  /** The status of each named set of shards that has a living host, or whose last host has failed or lost state. */
  async overview(): Promise<ShardsStatus[]> {
    const { clock, map } = this.#port;
    await new Promise<void>((resolve) => {
      const cancel = clock.after(OVERVIEW_SYNC_MS, resolve);
      void this.#synced().then(cancel).then(resolve);
    });
    for (const [, name] of map.entries()) {
      const isNew = !this.all.has(name) && !this.#observed.has(name) && NAME_PATTERN.test(name);
      if (isNew && this.#observed.size < SHARD_NAMES_MAX) this.#observed.set(name, this.#create(name));
    }
    const shown: ShardsStatus[] = [];
    for (const status of await Promise.all(this.#groups.map(({ context }) => surveyStatus(context)))) {
      if (status.hosts.length > 0 || status.unavailable > 0 || status.losses) shown.push(status);
      else if (this.#observed.size >= SHARD_NAMES_MAX) this.#observed.delete(status.name);
    }
    return shown.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  stop(): void {
    this.#shared.contacts.stop();
    for (const group of this.#groups) group.stop();
  }

  get #groups(): Group[] {
    return [...this.all.values(), ...this.#observed.values()];
  }

  #synced(): Promise<unknown> {
    this.#sync ??= this.#port.map.synced().finally(() => {
      this.#sync = undefined;
    });
    return this.#sync;
  }

  #create(name: string): Group {
    const group = new Group(name, this.#port, this.#shared);
    for (const [member, key, record] of this.#port.map.entries()) if (key === name) learn(group, member, record);
    return group;
  }

  readonly #onCall: Handler = (from, body, reply) => {
    const group = this.all.get(nameOf(body));
    if (group) group.onCall(from, body, reply);
    else reply(undefined);
  };

  readonly #onControl: Handler = (from, body, reply) => {
    const group = this.all.get(nameOf(body));
    if (group) void group.onControl(from, body).then(reply);
    else absentHandler(SERVICE.shardControl, this.#port.bootId)?.(from, body, reply);
  };
}

function learn(group: Group | undefined, member: string, json: Uint8Array): void {
  if (!group) return;
  const record = recordOf(jsonOf(json));
  if (record) group.context.hosts.learn(member, record, false);
  else group.context.noteMalformed(member);
}

/**
 * Returns the handler of control messages for a member that has opened no shards. The handler replies that this process
 * is only a caller and hosts nothing. If an earlier process with this member's name was a host, the asker thereby
 * learns that its record of that host is obsolete.
 */
export function absentHandler(service: number, bootId: number): Handler | undefined {
  return service === SERVICE.shardControl ? (_, __, reply) => reply(encodeReply(callerRecord(bootId), {})) : undefined;
}
