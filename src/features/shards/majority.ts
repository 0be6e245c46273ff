import type { Context } from './context.ts';
import { type Host, type HostsView, STAGE } from './hosts.ts';
import type { Electorate } from './messages.ts';

/** The owner stops counting a host that has been silent for this long, ms. */
const FORGET_MS = 5000;
/** The pause before a host that has not replied is told again, ms. */
const RETRY_MS = 1000;

/**
 * The default quorum of a singleton: half of the hosts that count, which are its electorate. Only the owner admits a
 * host or forgets a silent one, so the electorate changes only on a side that has the majority. Any host removes those
 * that have ended or were pruned.
 */
export class Majority {
  /**
   * Of the silent hosts whose port has refused a connection, when the latest fell silent. The refusal may come from a
   * firewall, so that host may still be running until its lease ends.
   */
  refusedMs = Number.NEGATIVE_INFINITY;
  readonly #context: Context;
  readonly #onChange: () => void;
  /** The boot ids of the hosts that count. */
  #counted = new Map<string, number>();
  /** 0 until an owner has set the electorate. Until then, each host that appears counts. */
  #version = 0;
  /** Since when the hosts that count have been silent. */
  readonly #silentMs = new Map<string, number>();
  /** The boot ids of the hosts that have been sent the electorate as it is now. */
  readonly #told = new Map<string, number>();
  /** The view for which #quorum was computed. */
  #view: HostsView | undefined;
  #quorum = 1;

  constructor(context: Context, onChange: () => void) {
    this.#context = context;
    this.#onChange = onChange;
  }

  /** The number of living hosts that a side needs. Each one that does not count raises it, and so makes no difference. */
  get quorum(): number {
    if (this.#view !== this.#context.hosts.view) this.#follow();
    return this.#quorum;
  }

  get electorate(): Electorate {
    return { version: this.#version, hosts: [...this.#counted] };
  }

  /** The hosts that count and are silent, each with the length of its silence, ms. */
  get silent(): [name: string, ms: number][] {
    return [...this.#silentMs].map(([name, sinceMs]) => [name, this.#context.clock.now() - sinceMs]);
  }

  /** Call this in each pass. `isOwner`: this host runs the singleton, with a valid lease. */
  update(isOwner: boolean): void {
    const { hosts, port } = this.#context;
    this.#follow();
    if (isOwner) this.#revise();
    // A side without the majority tells its new hosts, which would otherwise count only those that they see.
    if (this.#version === 0 || (!isOwner && hosts.view.hosts.length >= this.#quorum)) return;
    for (const host of hosts.view.hosts)
      if (host.name !== port.node && this.#told.get(host.name) !== host.life) void this.#tell(host);
  }

  /** Takes the newer of two electorates. Two of the same version differ only by hosts that one of them has removed. */
  merge({ version, hosts }: Electorate): void {
    const theirs = new Map(hosts);
    if (version > this.#version) {
      this.#set(version, theirs);
      this.#onChange();
    } else if (version === this.#version) this.#remove([...this.#counted.keys()].filter((name) => !theirs.has(name)));
  }

  prune(names: readonly string[]): void {
    this.#remove(names.filter((name) => this.#silentMs.has(name)));
  }

  #remove(names: readonly string[]): void {
    if (names.filter((name) => this.#counted.delete(name)).length === 0) return;
    this.#set(this.#version, this.#counted);
    this.#onChange();
  }

  #set(version: number, counted: Map<string, number>): void {
    this.#version = version;
    this.#counted = counted;
    this.#told.clear();
    this.#follow();
  }

  #revise(): void {
    const { clock, hosts } = this.#context;
    const counted = this.#counted;
    const next = new Map(hosts.view.hosts.map(({ name, life }) => [name, life]));
    for (const [name, ms] of this.silent) if (ms < FORGET_MS) next.set(name, counted.get(name) as number);
    const isSame = next.size === counted.size && [...next].every(([name, bootId]) => counted.get(name) === bootId);
    if (!isSame || this.#version === 0) this.#set(Math.max(this.#version + 1, Math.floor(clock.wallMs())), next);
  }

  /** Applies the changes of the hosts. */
  #follow(): void {
    const { hosts, clock } = this.#context;
    const { view, departures } = hosts;
    const counted = this.#counted;
    if (this.#version === 0) for (const { name, life } of view.hosts) counted.set(name, life);
    for (const { host, hasEnded } of departures)
      if ((hasEnded || host.stage !== STAGE.host) && host.life >= (counted.get(host.name) ?? 0))
        counted.delete(host.name);
    for (const host of view.all) if (!view.matches(host)) counted.delete(host.name);
    for (const name of this.#silentMs.keys()) if (!counted.has(name) || view.host(name)) this.#silentMs.delete(name);
    for (const name of counted.keys())
      if (!view.host(name) && !this.#silentMs.has(name)) void this.#onSilent(name, clock.now());
    for (const name of this.#told.keys()) if (!view.host(name)) this.#told.delete(name);
    const uncounted = view.hosts.filter(({ name }) => !counted.has(name)).length;
    this.#view = view;
    this.#quorum = Math.max(1, Math.ceil(counted.size / 2) + uncounted);
  }

  async #onSilent(name: string, sinceMs: number): Promise<void> {
    const context = this.#context;
    this.#silentMs.set(name, sinceMs);
    // Timers may fire a little early.
    context.after(FORGET_MS + 5, this.#onChange);
    if (!(await context.port.hasEnded(name)) || this.#silentMs.get(name) !== sinceMs) return;
    this.refusedMs = Math.max(this.refusedMs, sinceMs);
    this.#remove([name]);
  }

  async #tell({ name, life }: Host): Promise<void> {
    const context = this.#context;
    this.#told.set(name, life);
    const reply = await context.statusOf(name, 'brief', this.electorate);
    if (reply?.electorate) this.merge(reply.electorate);
    if (reply) return;
    context.after(RETRY_MS, () => {
      this.#told.delete(name);
      this.#onChange();
    });
  }
}
