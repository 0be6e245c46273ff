import { Caller } from './caller.ts';
import { Context } from './context.ts';
import { encodeReply, parseCall, parseControl } from './messages.ts';
import type { ShardsPort } from './port.ts';
import { type HostSettings, ShardHost, type SharedByHosts } from './shard-host.ts';
import type { ShardStats } from './types.ts';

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
    // An earlier process of a member's name has returned. Its record would hide that of the listed one.
    if (request.record.life < (context.port.member(from)?.bootId ?? 0)) return undefined;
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
