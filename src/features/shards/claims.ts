import { QUORUM_LEASE_MS } from '../../core/calls/lease-port.ts';
import { backoffMs } from '../../core/util/backoff.ts';
import type { Context } from './context.ts';
import { type Copies, Copy, RETRY_MS } from './copies.ts';
import type { Discovery } from './discovery.ts';
import type { Host, HostsView } from './hosts.ts';
import type { Lease } from './lease.ts';
import { compareEpochs } from './lineage.ts';
import type { Majority } from './majority.ts';
import { type Finding, isSurveyReply, type Survey, type SurveyReply } from './messages.ts';
import type { Presence } from './presence.ts';
import { Takeover } from './takeover.ts';

/**
 * Before the first claim, the list of hosts must be unchanged for this long, ms. This gives hosts that start together
 * time to find each other.
 */
const STABLE_MS = 1000;
/**
 * Replaces STABLE_MS when a quorum is configured, ms. The hosts must then be unchanged (see Stability) for this long
 * before every claim, not only the first, so that the lease of a dead host expires before its shards are claimed.
 */
const LEASED_STABLE_MS = QUORUM_LEASE_MS + 100;
/** The pause before an incomplete claim is retried. */
const RETRY = { firstMs: 30, maxMs: 270 };
/**
 * A host's first claim waits until the other members have said whether they are hosts. After this long, a warning names
 * a member that has not, ms.
 */
const UNINFORMED_WARNING_MS = 10_000;
/** A warning says when changes of the hosts have put a claim off for this long, ms. */
const UNSTABLE_WARNING_MS = 10_000;
/** Margin for timers, which may fire a little early, ms. */
const TIMER_SLACK_MS = 2;

/** What the class Claims needs from the host that it runs on. */
export interface ClaimPort {
  readonly takeoverMs: number;
  readonly lease: Lease;
  readonly presence: Presence;
  readonly discovery: Discovery;
  readonly majority: Majority | undefined;
  mayServe(): boolean;
}

/** The replies to one round of a survey (see Claims): for each host, what it knows about the shards being claimed. */
type Round = ReadonlyMap<Host, readonly Finding[]>;

/**
 * Runs the claims of a host. A claim is the only way to create a shard, or to revive a copy in doubt (a copy that
 * another host may have replaced). A claim first surveys all hosts, asking each which of the shards it has. It does so
 * twice, because a single round could miss a copy that moves from one host to another during the round.
 */
export class Claims {
  /** The last known owner of each shard that this host lacks. */
  readonly owners = new Map<number, string>();
  /**
   * The ids of the shards to claim: those whose copy here is in doubt, and those that this host should have but lacks.
   */
  readonly wanted = new Set<number>();
  /** The ids of the shards that this host is trying to claim right now. */
  readonly #claiming = new Set<number>();
  readonly #context: Context;
  readonly #copies: Copies;
  readonly #port: ClaimPort;
  readonly #startedMs: number;
  /** The latest period in which a claim has waited for the hosts to be stable. */
  #unstable = { fromMs: 0, untilMs: Number.NEGATIVE_INFINITY };
  #isRunning = false;
  #isReady = false;
  #uninformedMs: number | undefined;
  /**
   * When to retry the claim, and the current backoff. Both are ignored once the hosts have changed and `view` is stale.
   */
  #retry: { readonly view: HostsView; readonly atMs: number; readonly tries: number } | undefined;

  constructor(context: Context, copies: Copies, port: ClaimPort) {
    this.#context = context;
    this.#copies = copies;
    this.#port = port;
    this.#startedMs = context.clock.now();
  }

  /** The earliest time for a claim. Infinity while one is running. */
  get dueMs(): number {
    if (this.#isRunning) return Number.POSITIVE_INFINITY;
    const retryMs = this.#retry?.view === this.#context.hosts.view ? this.#retry.atMs : 0;
    return Math.max(this.#stableAtMs, retryMs);
  }

  get takeover(): Takeover {
    const { hosts, clock } = this.#context;
    // The established hosts know better than a newcomer since when a host has been silent, and each claim asks them.
    const isNew = this.#port.presence.generation === 0 && !this.#isNewcomer;
    return new Takeover(hosts, this.#port.takeoverMs, clock.now(), isNew);
  }

  /**
   * True when this host is sure that it knows every host that has shards. While false, Discovery keeps looking for
   * more.
   */
  checkInformed(): boolean {
    const context = this.#context;
    const [member] = this.#isReady ? [] : this.#port.discovery.unheard(context.hosts.view);
    const nowMs = context.clock.now();
    this.#uninformedMs = member === undefined ? undefined : (this.#uninformedMs ?? nowMs);
    if (nowMs - (this.#uninformedMs ?? nowMs) >= UNINFORMED_WARNING_MS) {
      const message = `no shard starts until ${JSON.stringify(member)} has said whether it is a host`;
      context.warn('HEARSAY_SHARD_FAULT', 'unheard', message, { member });
    }
    return member === undefined;
  }

  /** Called while shards are wanted. Warns when the hosts have not been stable for a long time. */
  checkStable(): void {
    const nowMs = this.#context.clock.now();
    const fromMs = nowMs < this.#unstable.untilMs ? this.#unstable.fromMs : nowMs;
    this.#unstable = { fromMs, untilMs: this.#stableAtMs };
    if (nowMs - fromMs < UNSTABLE_WARNING_MS) return;
    const message =
      'no shard is taken over while the hosts keep changing; if one is in a crash loop, set `minUptimeMs`';
    this.#context.warn('HEARSAY_SHARD_FAULT', 'unstable', message);
  }

  async run(): Promise<void> {
    const { clock, hosts, prng } = this.#context;
    const { view } = hosts;
    const { takeover } = this;
    const tries = this.#retry?.view === view ? this.#retry.tries + 1 : 1;
    this.#isRunning = true;
    for (const id of this.wanted) if (!takeover.awaits(id)) this.#claiming.add(id);
    const isDecided = this.#claiming.size === 0 || (await this.#claim(view));
    this.#claiming.clear();
    this.#isRunning = false;
    // While we wait for a silent host's `takeoverMs` to expire, retry after the short backoff instead of RETRY_MS. That
    // host may turn out to have crashed, which ends the wait early.
    const isWaiting = takeover.untilMs > 0;
    const atMs = clock.now() + (isDecided && !isWaiting ? RETRY_MS : backoffMs(RETRY, tries, prng.unit()));
    this.#retry = { view, atMs: isWaiting ? Math.min(atMs, takeover.untilMs) : atMs, tries };
  }

  /**
   * Answers the survey of another host, the claimant. The reply waits until this host's own list of hosts has been
   * stable for long enough that the lease of a departed host has expired.
   *
   * The claimant has waited in the same way, but that is not enough. This host may have confirmed the departed host's
   * lease more recently than the claimant did, so that lease may still be valid.
   */
  async report({ digest, ids, generation }: Survey): Promise<SurveyReply> {
    const { clock, hosts } = this.#context;
    const { presence } = this.#port;
    const copies = this.#copies;
    presence.observe(generation);
    // The shards of a host that has gone silent may be claimed only after `takeoverMs`. If that wait is about to end
    // here (`untilMs`), delay the reply until then. That is quicker than making the claimant survey again.
    const { untilMs } = this.takeover;
    const waitMs = Math.max(this.#stableAtMs, untilMs - clock.now() < RETRY.maxMs ? untilMs : 0) - clock.now();
    if (waitMs > 0) await this.#context.pause(Math.ceil(waitMs) + TIMER_SLACK_MS);
    this.#isReady ||= generation > 0 && digest === hosts.view.digest;
    const { takeover } = this;
    const findings = ids.flatMap((id): Finding[] => {
      const copy = copies.get(id);
      const isAwaited = takeover.awaits(id);
      const found = {
        id,
        version: copies.version(id),
        isClaiming: this.#claiming.has(id),
        ...(isAwaited && { isAwaited }),
      };
      if (copy) return [{ ...found, copy: { phase: copy.phase, epoch: copy.epoch } }];
      return found.version > 0 || found.isClaiming || isAwaited ? [found] : [];
    });
    const isNewcomer = this.#isNewcomer;
    // The claimant may count other hosts than we do, so it must not go on unless we have the majority too.
    const hasMajority = hosts.view.hosts.length >= (this.#port.majority?.quorum ?? 0);
    const hasWaited = this.#stableAtMs <= clock.now() && !presence.isHolding && hasMajority;
    return {
      isReady: this.#isReady,
      isStable: hasWaited && !isNewcomer,
      ...(hasWaited && isNewcomer && { isNewcomer }),
      generation: presence.generation,
      hosts: hosts.differingFrom(digest),
      findings,
    };
  }

  /**
   * True while this host has just started beside a quorum of established ones. It may crash again before its list of
   * hosts is stable, so it waits only for the departures that it has seen, and does not count towards a claim's quorum.
   */
  get #isNewcomer(): boolean {
    const { clock, hosts, record } = this.#context;
    if (clock.now() - this.#startedMs >= LEASED_STABLE_MS) return false;
    return (
      hosts.view.hosts.filter(({ since }) => since < record.since - LEASED_STABLE_MS).length > this.#port.lease.needed
    );
  }

  /** The time from which the list of hosts has been stable long enough for a claim. */
  get #stableAtMs(): number {
    const { lease, presence, majority } = this.#port;
    const { stability } = this.#context.hosts;
    const refusedMs = majority?.refusedMs ?? Number.NEGATIVE_INFINITY;
    const changedMs = this.#isNewcomer ? stability.departedMs : stability.changedMs;
    if (lease.needed > 0) return Math.max(changedMs, lease.lostZoneContactMs) + LEASED_STABLE_MS;
    return Math.max(presence.generation === 0 ? changedMs + STABLE_MS : 0, refusedMs + LEASED_STABLE_MS);
  }

  /**
   * Claims the shards in #claiming: surveys all hosts twice, then creates or revives the shards that no other host has.
   * Resolves with false when the claim should be retried soon.
   */
  async #claim(view: HostsView): Promise<boolean> {
    const context = this.#context;
    const copies = this.#copies;
    const versions = new Map([...this.#claiming].map((id) => [id, copies.version(id)]));
    const first = await this.#survey(view, 0);
    if (!first) return false;
    let isContended = this.#judge(first, versions);
    if (this.#claiming.size === 0) return !isContended;
    if (!this.checkInformed()) return false;
    const generation = this.#port.presence.nextGeneration();
    const second = await this.#survey(view, generation);
    if (!second) return false;
    isContended = this.#judge(second, versions) || isContended;
    for (const [host, findings] of second) {
      const before = new Map(first.get(host)?.map(({ id, version }) => [id, version]));
      for (const { id, version } of findings)
        if (version !== (before.get(id) ?? 0) && this.#claiming.delete(id)) isContended = true;
    }
    this.#isReady = true;
    const creation = { view, at: context.clock.wallMs() };
    for (const id of this.#claiming) {
      const own = copies.get(id);
      const copy = own ?? new Copy(id, [generation, 0], { origin: generation, answered: [] }, undefined);
      if (own) own.revive([generation, 0]);
      else copy.creation = creation;
      copies.put(copy);
      context.counters.claimed++;
    }
    return !isContended;
  }

  /**
   * Asks all other hosts which of the shards in #claiming they have. Resolves with their replies, or with undefined if
   * a host has not replied, the hosts disagree on the host list, or no quorum of them has a stable list.
   */
  async #survey(view: HostsView, generation: number): Promise<Round | undefined> {
    const context = this.#context;
    const { hosts, port } = context;
    const survey: Survey = { what: 'survey', digest: view.digest, ids: [...this.#claiming], generation };
    const round = new Map<Host, readonly Finding[]>();
    const others = view.hosts.filter(({ name }) => name !== port.node);
    const { lapses } = this.#port.presence;
    let stable = Number(!this.#isNewcomer && this.#stableAtMs <= context.clock.now());
    const ask = async (host: Host): Promise<void> => {
      const reply = await context.control(host.name, survey, isSurveyReply);
      if (!('record' in reply) || !reply.fields) return;
      const { isReady, isStable, isNewcomer, hosts: named, findings } = reply.fields;
      this.#port.presence.learn(reply.fields.generation);
      hosts.learnAll(named);
      for (const { id, copy } of findings) if (copy) this.owners.set(id, host.name);
      // Discard a reply that names a host that we do not know. We have not surveyed that host, and it may have any
      // shard.
      if (!(isStable || isNewcomer) || named.some(({ name }) => !view.host(name))) return;
      this.#isReady ||= isReady;
      if (isStable) stable++;
      round.set(host, findings);
    };
    await Promise.all(others.map(ask));
    const isPresent = this.#port.mayServe() && lapses === this.#port.presence.lapses && !context.isStopped;
    const isComplete = round.size === others.length && stable > this.#port.lease.needed;
    return isComplete && hosts.view === view && isPresent ? round : undefined;
  }

  /**
   * Removes a shard from the claim if this round of the survey shows that another host has a copy of it, or may have
   * one. Returns true when the owner of such a shard is still undecided, so that the claim should be repeated soon.
   */
  #judge(round: Round, versions: ReadonlyMap<number, number>): boolean {
    const copies = this.#copies;
    let isContended = false;
    for (const id of this.#claiming)
      if (copies.version(id) !== versions.get(id) || copies.get(id)?.isBusy) this.#claiming.delete(id);
    const judged = new Set(this.#claiming);
    for (const [host, findings] of round) {
      for (const { id, copy, isClaiming, isAwaited } of findings) {
        const own = copies.get(id);
        if (!judged.has(id) || !(copy || isAwaited || (isClaiming && !own))) continue;
        this.#claiming.delete(id);
        isContended ||= isClaiming || !copy || own !== undefined;
        if (own && copy) this.#meet(own, host, copy);
      }
    }
    return isContended;
  }

  /**
   * Resolves a conflict: our copy `own` is in doubt (see Claims), and `host` has a copy of the same shard. This
   * schedules a handoff of `own` to that host, which compares the two copies.
   */
  #meet(own: Copy, host: Host, { phase, epoch }: NonNullable<Finding['copy']>): void {
    const copies = this.#copies;
    const { port } = this.#context;
    if (phase !== 'open' && phase !== 'packed' && phase !== 'doubt') return;
    // If both copies are in doubt, only one of the two hosts offers its copy to the other.
    if (phase === 'doubt' && (compareEpochs(epoch, own.epoch) || (host.name < port.node ? 1 : -1)) < 0) return;
    own.rival = host;
    copies.onChange(own.id);
  }
}
