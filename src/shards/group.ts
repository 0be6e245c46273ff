import { HearsayError } from '../util/errors.ts';
import { Caller } from './caller.ts';
import { Context } from './context.ts';
import { encodeReply, parseCall, parseControl } from './messages.ts';
import type { ShardsPort } from './port.ts';
import { type HostSettings, ShardHost, type SharedByHosts } from './shard-host.ts';
import { surveyStatus } from './status.ts';
import type { ShardStats } from './types.ts';

/** A wait asks again after a pause that doubles within this range, ms. */
const POLL_MIN_MS = 50;
const POLL_MAX_MS = 400;

/** All that one member does for one name: it calls, and it may be a host. */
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
    const { name, counters, hosts } = this.context;
    const copies = this.host?.copies.all() ?? [];
    const open = copies.filter(({ phase }) => phase === 'open').length;
    const quorum = this.host && { hasQuorum: this.host.hasQuorum };
    const storeError = this.host?.standby.storeError;
    return {
      name,
      count: hosts.view.size,
      hosts: hosts.view.hosts.length,
      open,
      moving: copies.length - open,
      latency: this.caller.latency.snapshot,
      failedByCode: { ...this.caller.failedByCode },
      ...quorum,
      ...(storeError !== undefined && { storeError }),
      ...counters,
    };
  }

  becomeHost(settings: HostSettings): void {
    this.host = new ShardHost(this.context, settings, this.#shared);
  }

  onCall(from: string, body: Uint8Array, reply: (body: Uint8Array | undefined) => void): void {
    const call = parseCall(body, this.host?.takesText);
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

  /** Ends when `signal` aborts. Rejects with ERR_CLUSTER_STOPPED, and ERR_CONFIG_INVALID when mismatched. */
  async until(goal: 'settled' | 'ready', signal: AbortSignal | undefined): Promise<void> {
    const { context } = this;
    for (let pauseMs = POLL_MIN_MS; ; pauseMs = Math.min(POLL_MAX_MS, 2 * pauseMs)) {
      if (context.isStopped) throw new HearsayError('ERR_CLUSTER_STOPPED', `${context.name}: the cluster was stopped`);
      if (signal?.aborted) return;
      if (this.host?.isMismatched)
        throw new HearsayError('ERR_CONFIG_INVALID', `${context.name}: ${this.host.mismatch}`);
      if (await (goal === 'ready' ? this.#isReady() : this.#isSettled())) return;
      await context.pause(pauseMs);
    }
  }

  stop(): void {
    this.context.stop();
    this.caller.stop();
    this.host?.stop();
  }

  async #isSettled(): Promise<boolean> {
    return this.#hasItsShards && (await surveyStatus(this.context)).isSettled;
  }

  async #isReady(): Promise<boolean> {
    const { context, host } = this;
    if (!host) return true;
    const { view } = context.hosts;
    if (!host.claims.checkInformed() || (view.hosts.length >= host.quorum && !this.#hasItsShards)) return false;
    // The request carries this host's record, so a host that has replied can drain to it.
    const replies = await Promise.all(view.hosts.map(({ name }) => context.statusOf(name, true)));
    return replies.every(Boolean) && context.hosts.view === view;
  }

  /** True when all shards that this member should have are open. */
  get #hasItsShards(): boolean {
    const { hosts, port } = this.context;
    const { view } = hosts;
    for (let id = 0; this.host && id < view.size; id++)
      if (view.target(id)?.name === port.node && this.host.copies.get(id)?.phase !== 'open') return false;
    return !this.host?.isWarming;
  }
}
