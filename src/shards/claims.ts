import { hashOf } from '../util/rendezvous.ts';
import type { Context } from './context.ts';
import { type Copies, Copy, RETRY_MS } from './copies.ts';
import { STAGE, type View } from './hosts.ts';
import { QUORUM_LEASE_MS } from './lease.ts';
import { compareEpochs, type Finding, isSurveyReply, type Survey, type SurveyReply } from './messages.ts';

/**
 * The hosts must be unchanged for this long before a claim, ms. Hosts that start together then meet first.
 */
export const STABLE_MS = 1000;
/** With a quorum, the lease of a host that was declared dead must also have run out. */
export const LEASED_STABLE_MS = QUORUM_LEASE_MS + 100;
/** A claim that has met an obstacle is repeated after a random time in this range, ms. */
const BACKOFF_MIN_MS = 100;
const BACKOFF_SPREAD_MS = 200;
/** A timer may fire a little early. */
const TIMER_SLACK_MS = 2;
/** The low digits of a generation come from its claimant, so the sides of a partition use different ones. */
const GENERATION_STEP = 65_536;

/** What claims need from their host. */
export interface ClaimPort {
  /** How long the hosts must be unchanged, ms. */
  readonly stableMs: number;
  hasQuorum(): boolean;
  /** True when this member has had the chance to hear of all hosts. */
  isInformed(): boolean;
}

/** The findings of one round, by host. */
type Round = ReadonlyMap<string, readonly Finding[]>;

/**
 * Only a claim creates a shard or revives a copy in doubt. It surveys all hosts twice, because one round
 * could miss a copy that moves between two hosts while they are asked.
 */
export class Claims {
  /** Where the last survey has found the shards that this host lacks. */
  readonly owners = new Map<number, string>();
  /** Ids in the running claim. */
  readonly claiming = new Set<number>();
  readonly #context: Context;
  readonly #copies: Copies;
  readonly #port: ClaimPort;
  #isRunning = false;
  #isReady = false;
  /** The time for the next claim, while the hosts are these. */
  #retry: { readonly view: View; readonly atMs: number } | undefined;

  constructor(context: Context, copies: Copies, port: ClaimPort) {
    this.#context = context;
    this.#copies = copies;
    this.#port = port;
  }

  /** The earliest time for a claim. Infinity while one is running. */
  get dueMs(): number {
    if (this.#isRunning) return Number.POSITIVE_INFINITY;
    const { view, changedMs } = this.#context.hosts;
    const retryMs = this.#retry?.view === view ? this.#retry.atMs : 0;
    return Math.max(changedMs + this.#port.stableMs, this.#copies.claimAfterMs, retryMs);
  }

  /** The copies in doubt, and the shards that this host should have and lacks. */
  wanted(): number[] {
    const { hosts, port } = this.#context;
    const { view } = hosts;
    const ids: number[] = [];
    for (let id = 0; id < view.size; id++) {
      const copy = this.#copies.get(id);
      if (copy ? copy.phase === 'doubt' && !copy.isBusy : view.target(id)?.name === port.node) ids.push(id);
    }
    return ids;
  }

  async run(ids: readonly number[]): Promise<void> {
    const { clock, hosts, prng } = this.#context;
    const { view } = hosts;
    this.#isRunning = true;
    for (const id of ids) this.claiming.add(id);
    const isDecided = await this.#claim(view);
    this.claiming.clear();
    this.#isRunning = false;
    this.#retry = { view, atMs: clock.now() + (isDecided ? RETRY_MS : BACKOFF_MIN_MS + prng.below(BACKOFF_SPREAD_MS)) };
  }

  /**
   * Answers the survey of another host. It waits until its own list is stable, because it may have renewed
   * the lease of a host for longer than the claimant has.
   */
  async report({ digest, ids, generation }: Survey): Promise<SurveyReply> {
    if (this.#unstableMs > 0) await this.#context.pause(this.#unstableMs + TIMER_SLACK_MS);
    const copies = this.#copies;
    copies.generation = Math.max(copies.generation, generation);
    const findings = ids.flatMap((id): Finding[] => {
      const copy = copies.get(id);
      const found = { id, version: copies.version(id), isClaiming: this.claiming.has(id) };
      if (copy) return [{ ...found, copy: { phase: copy.phase, epoch: copy.epoch } }];
      return found.version > 0 || found.isClaiming ? [found] : [];
    });
    const hosts = this.#context.hosts.differingFrom(digest);
    return { isReady: this.#isReady, isStable: this.#unstableMs <= 0, generation: copies.generation, hosts, findings };
  }

  /** How long the hosts must still stay unchanged, ms. */
  get #unstableMs(): number {
    return Math.ceil(this.#context.hosts.changedMs + this.#port.stableMs - this.#context.clock.now());
  }

  /** Resolves with false when the claim should be repeated soon. */
  async #claim(view: View): Promise<boolean> {
    const context = this.#context;
    const copies = this.#copies;
    const versions = new Map([...this.claiming].map((id) => [id, copies.version(id)]));
    const first = await this.#survey(view, 0);
    if (!first) return false;
    let isContended = this.#judge(first, versions);
    if (this.claiming.size === 0) return !isContended;
    if (!this.#isReady && !this.#port.isInformed()) return false;
    const ownDigits = hashOf(context.port.node) % GENERATION_STEP;
    const generation = (Math.floor(copies.generation / GENERATION_STEP) + 1) * GENERATION_STEP + ownDigits;
    const second = await this.#survey(view, generation);
    if (!second) return false;
    isContended = this.#judge(second, versions) || isContended;
    for (const [name, findings] of second) {
      const before = new Map(first.get(name)?.map(({ id, version }) => [id, version]));
      for (const { id, version } of findings)
        if (version !== (before.get(id) ?? 0) && this.claiming.delete(id)) isContended = true;
    }
    this.#isReady = true;
    for (const id of this.claiming) {
      const own = copies.get(id);
      if (!own && context.record.stage !== STAGE.host) continue;
      const copy = new Copy(id, [generation, 0], 'packed', own?.state);
      copy.isStateLost = own?.isStateLost ?? false;
      copies.put(copy);
      context.counters.claimed++;
    }
    return !isContended;
  }

  /** Resolves with undefined unless all hosts have replied and agree on who the hosts are. */
  async #survey(view: View, generation: number): Promise<Round | undefined> {
    const context = this.#context;
    const { hosts, port } = context;
    const survey: Survey = { what: 'survey', digest: view.digest, ids: [...this.claiming], generation };
    const round = new Map<string, readonly Finding[]>();
    const others = view.hosts.filter(({ name }) => name !== port.node);
    const ask = async (name: string): Promise<void> => {
      const reply = await context.control(name, survey, isSurveyReply);
      if (!('record' in reply) || !reply.fields) return;
      const { isReady, isStable, hosts: named, findings } = reply.fields;
      this.#copies.generation = Math.max(this.#copies.generation, reply.fields.generation);
      hosts.learnAll(named);
      // A host that it knows and we do not may have any shard.
      if (!isStable || named.some((host) => !view.host(host.name))) return;
      this.#isReady ||= isReady;
      round.set(name, findings);
    };
    await Promise.all(others.map(({ name }) => ask(name)));
    const isValid = round.size === others.length && hosts.view === view && this.#port.hasQuorum();
    return isValid && !context.isStopped ? round : undefined;
  }

  /** Gives up the shards that belong elsewhere. Returns true when one of them is undecided. */
  #judge(round: Round, versions: ReadonlyMap<number, number>): boolean {
    const copies = this.#copies;
    let isContended = false;
    for (const id of this.claiming)
      if (copies.version(id) !== versions.get(id) || copies.get(id)?.isBusy) this.claiming.delete(id);
    const judged = new Set(this.claiming);
    for (const [name, findings] of round) {
      for (const { id, copy, isClaiming } of findings) {
        if (!judged.has(id)) continue;
        const own = copies.get(id);
        if (!own) {
          if (copy) this.owners.set(id, name);
          if (copy || isClaiming) this.claiming.delete(id);
          isContended ||= isClaiming;
        } else if (copy) {
          const order = compareEpochs(copy.epoch, own.epoch);
          const isServed = copy.phase !== 'doubt' && copy.phase !== 'offered';
          // A `gain` that is still running may fail, and then our copy is the only one.
          const isPending = copy.phase === 'opening' && copy.epoch[0] === own.epoch[0];
          if (!isPending && (order > 0 || isServed)) {
            this.claiming.delete(id);
            // Within a generation the other copy descends from ours, so nothing is lost.
            if (copy.epoch[0] === own.epoch[0]) copies.remove(own);
            else copies.drop(own, 'another host has taken the shard over in the meantime');
          } else if (isPending || copy.phase === 'offered' || (order === 0 && name < this.#context.port.node)) {
            this.claiming.delete(id);
            isContended = true;
          }
        }
      }
    }
    return isContended;
  }
}
