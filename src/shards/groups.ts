import { type Handler, SERVICE } from '../calls/request.ts';
import { callerRecord } from './context.ts';
import { Group } from './group.ts';
import { recordOf } from './hosts.ts';
import { Contacts } from './lease.ts';
import { encodeReply, jsonOf, nameOf } from './messages.ts';
import type { ShardsPort } from './port.ts';
import { surveyStatus } from './status.ts';
import type { ShardsStatus } from './types.ts';

/** Names of shards and singletons. */
export const NAME_PATTERN = /^[\w.:/-]{1,128}$/;
/** Most names that one member opens. */
export const SHARD_NAMES_MAX = 1024;
/** A comparison of the map is given up after this time, ms. The next claim begins another. */
const SYNC_MS = 10_000;
/** How long an overview waits for the first comparison, ms. */
const OVERVIEW_SYNC_MS = 2000;

/**
 * The handlers of a member that has opened no shards. It tells hosts that an old record of its name is void.
 */
export function absentHandler(service: number, life: number): Handler | undefined {
  return service === SERVICE.shardControl ? (_, __, reply) => reply(encodeReply(callerRecord(life), {})) : undefined;
}

/** The shards and singletons of one member, by name. */
export class Groups {
  readonly all = new Map<string, Group>();
  readonly #port: ShardsPort;
  readonly #contacts: Contacts;
  #isSynced = false;
  #sync: { readonly abort: AbortController; readonly done: Promise<void> } | undefined;

  constructor(port: ShardsPort) {
    this.#port = port;
    this.#contacts = new Contacts(port);
    port.map.onRecord((member, name, record) => learn(this.all.get(name), member, record));
    this.#isInformed();
  }

  open(name: string): Group {
    const group = this.all.get(name) ?? this.#create(name);
    this.all.set(name, group);
    return group;
  }

  handler(service: number): Handler | undefined {
    if (service === SERVICE.shardCalls) return this.#onCall;
    return service === SERVICE.shardControl ? this.#onControl : undefined;
  }

  onMemberChange(member: string): void {
    this.#contacts.onMemberChange(member);
    for (const { context } of this.all.values()) context.hosts.onMemberChange(member);
  }

  /** The status of every name that has a living host. */
  async overview(): Promise<ShardsStatus[]> {
    const { clock, map } = this.#port;
    if (!this.#isInformed()) {
      await new Promise<void>((resolve) => {
        const cancel = clock.after(OVERVIEW_SYNC_MS, resolve);
        void this.#sync?.done.then(cancel).then(resolve);
      });
    }
    const names = [...new Set([...map.entries()].map(([, name]) => name))].filter((name) => NAME_PATTERN.test(name));
    const groups = names
      .sort()
      .slice(0, SHARD_NAMES_MAX)
      .map((name) => this.all.get(name) ?? this.#create(name));
    const all = await Promise.all(groups.map(({ context }) => surveyStatus(context)));
    return all.filter(({ hosts }) => hosts.length > 0);
  }

  stop(): void {
    this.#sync?.abort.abort();
    for (const group of this.all.values()) group.stop();
  }

  #create(name: string): Group {
    const group = new Group(name, this.#port, { contacts: this.#contacts, isInformed: () => this.#isInformed() });
    for (const [member, key, record] of this.#port.map.entries()) if (key === name) learn(group, member, record);
    return group;
  }

  /** True when the map has been compared with other members, or there are none. Otherwise it starts that. */
  #isInformed(): boolean {
    const { clock, map } = this.#port;
    if (this.#isSynced || !map.hasPeers()) return true;
    if (this.#sync) return false;
    const abort = new AbortController();
    const cancel = clock.after(SYNC_MS, () => abort.abort());
    const end = (compared: number): void => {
      cancel();
      this.#sync = undefined;
      this.#isSynced = compared > 0;
    };
    this.#sync = { abort, done: map.synced(abort.signal).then(end, () => end(0)) };
    return false;
  }

  readonly #onCall: Handler = (from, body, reply) => {
    const group = this.all.get(nameOf(body));
    if (group) group.onCall(from, body, reply);
    else reply(undefined);
  };

  readonly #onControl: Handler = (from, body, reply) => {
    const group = this.all.get(nameOf(body));
    if (group) void group.onControl(from, body).then(reply);
    else absentHandler(SERVICE.shardControl, this.#port.life)?.(from, body, reply);
  };
}

function learn(group: Group | undefined, member: string, json: Uint8Array): void {
  if (!group) return;
  const record = recordOf(jsonOf(json));
  if (record) group.context.hosts.learn(member, record, false);
  else group.context.noteMalformed(member);
}
