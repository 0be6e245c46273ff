import { type Handler, SERVICE } from '../../core/calls/request.ts';
import { absentHandler } from './absent.ts';
import { Contacts } from './contacts.ts';
import { Discovery } from './discovery.ts';
import { Group } from './group.ts';
import { recordOf } from './hosts.ts';
import { jsonOf, nameOf } from './messages.ts';
import { NAME_PATTERN, SHARD_NAMES_MAX } from './names.ts';
import type { ShardsPort } from './port.ts';
import type { SharedByHosts } from './shard-host.ts';
import { surveyStatus } from './status.ts';
import type { ShardsStatus } from './types.ts';

/** How long an overview waits for the first synchronization of the map of hosts, ms. */
const OVERVIEW_SYNC_MS = 2000;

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
