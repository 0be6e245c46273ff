import { join } from 'node:path';
import { writeAtomically } from '../../cluster/api/maps/atomic-file.ts';
import { isRecord } from '../../cluster/input/checks.ts';
import type { Clock } from '../../core/util/clock.ts';
import type { Cluster } from '../../index.ts';
import type { SavedFiles } from '../system/saved-files.ts';
import { type FailedMembers, type Failure, isFailure } from './failed-members.ts';
import type { FailedInstance, ServiceHealth } from './service-health.ts';

export const FAILURES_FILE = 'failures.json';
const FAILURES_FORMAT = 1;
const ASKED = 3;
const ANSWER_MS = 1000;
const REPEAT_MS = 30_000;
/** As long as members list a failed member, ms. */
const KEPT_MS = 86_400_000;
/** The room for instances and members in one answer. */
const ANSWER_BYTES = 48_000;

interface Failures {
  readonly instances: readonly FailedInstance[];
  readonly members?: readonly Failure[];
}

interface Answer extends Failures {
  readonly isComplete: boolean;
  /** When the answering agent started, ms since 1970. */
  readonly startedAt?: number;
}

/**
 * Gets the members and instances that failed before this agent started, from the file of its last run and from other
 * agents. A new member does not learn of their pruning either, so it asks again while it lists such members, and
 * forgets those that another agent has forgotten.
 */
export class EarlierFailures {
  readonly #cluster: Cluster;
  readonly #failed: FailedMembers;
  readonly #health: ServiceHealth;
  readonly #clock: Clock;
  /** Resolves with the names of the other agents. */
  #agents: () => Promise<readonly string[]> = async () => [];
  #isAnswered = false;

  constructor(cluster: Cluster, failed: FailedMembers, health: ServiceHealth, clock: Clock) {
    this.#cluster = cluster;
    this.#failed = failed;
    this.#health = health;
    this.#clock = clock;
  }

  /** Loads the failures that the last run has saved in `folder`, and keeps them up to date there. */
  async keepIn(folder: string, files: SavedFiles): Promise<void> {
    const path = join(folder, FAILURES_FILE);
    let last = JSON.stringify({ instances: [], members: [] });
    const file = files.add(path, async () => {
      const failures = this.#own();
      const text = JSON.stringify(failures);
      if (text === last) return;
      const saved = { format: FAILURES_FORMAT, savedAt: Date.now(), ...failures };
      await writeAtomically(path, [Buffer.from(JSON.stringify(saved))]);
      last = text;
    });
    await file.load(FAILURES_FORMAT, (saved: Failures & { readonly savedAt: number }) => {
      if (!isFailures(saved)) throw new Error('it has no lists of members and instances');
      this.#add(saved, saved.savedAt);
      last = '';
    });
    this.#forget([]);
    this.#failed.onChange = () => file.changed();
    this.#health.follow(
      () => undefined,
      () => file.changed(),
    );
  }

  /** Asks the agents that `agents` names now, and again as long as needed. From then on, this agent answers them. */
  async ask(agents = this.#agents): Promise<void> {
    this.#agents = agents;
    const answers = await this.#answers([]);
    if (!this.#isAnswered) for (const answer of answers) this.#add(answer);
    this.#forget(answers.filter(({ isComplete }) => isComplete));
    this.#isAnswered ||= answers.length > 0;
    this.#cluster.admin.failedInstances = (pruned) => this.#answer(pruned);
    if ((this.#failed.earlier.length > 0 || !this.#isAnswered) && !this.#cluster.isStopped)
      this.#clock.after(REPEAT_MS, () => void this.ask());
  }

  /**
   * Prunes the earlier failures that `isChosen` selects, and resolves with their number. Only a member that has seen a
   * failure can prune it for the whole cluster, so other agents are asked to.
   */
  async prune(isChosen: (name: string, failedAt: number) => boolean): Promise<number> {
    const names = this.#failed.forget(isChosen);
    if (names.length > 0) await this.#answers(names);
    return names.length;
  }

  /** A member that an answer has no room for is known from its instances. */
  #add({ instances, members = [] }: Failures, savedAt?: number): void {
    const unknown = { port: 0, tags: {}, incarnation: 0, extended: true, versions: [] };
    this.#failed.add(members);
    this.#failed.add(instances.map(({ member, host, failedAt }) => ({ name: member, host, failedAt, ...unknown })));
    this.#health.addFailed(instances, savedAt);
  }

  /** At the first answer, an agent that started after a failure may not have heard of it yet. */
  #forget(answers: readonly Answer[]): void {
    const lists = answers.map(({ instances, members = [], startedAt = Number.POSITIVE_INFINITY }) => ({
      names: new Set([...members.map(({ name }) => name), ...instances.map(({ member }) => member)]),
      knowsFrom: this.#isAnswered ? 0 : startedAt,
    }));
    this.#failed.forget(
      (name, failedAt) =>
        Date.now() - failedAt > KEPT_MS ||
        lists.some(({ names, knowsFrom }) => knowsFrom < failedAt && !names.has(name)),
    );
  }

  /** A failed request counts as one without answers. */
  async #answers(pruned: readonly string[]): Promise<Answer[]> {
    try {
      const agents = await this.#agents();
      const first = Math.floor(Math.random() * agents.length);
      const asked = [...agents.slice(first), ...agents.slice(0, first)].slice(0, ASKED);
      if (asked.length === 0) return [];
      return (await this.#cluster.admin.failedInstancesAt(asked, pruned, ANSWER_MS)).filter(isFailures) as Answer[];
    } catch {
      return [];
    }
  }

  /** One instance of each service that is down comes first. */
  #own(): Required<Failures> {
    const ranked = this.#health.all.flatMap(({ lost, isDown }) =>
      lost.map((one, i) => ({ one, rank: isDown && i === 0 ? 0 : 1 })),
    );
    const instances = ranked
      .sort((a, b) => a.rank - b.rank)
      .map(({ one: { id, name, member, host, port, since, tags, failedAt } }) => {
        return { id, name, member, host, port, since, tags, failedAt };
      });
    return { instances, members: this.#failed.all };
  }

  /** Answers another agent, which has `pruned` these members. */
  #answer(pruned: readonly unknown[]): Answer {
    this.#failed.forget((name) => pruned.includes(name));
    const names = this.#failed.all.map(({ name }) => name).filter((name) => pruned.includes(name));
    if (names.length > 0) this.#cluster.admin.prune({ names }).catch(() => undefined);
    let bytes = 0;
    const fits = (one: object): boolean => {
      bytes += Buffer.byteLength(JSON.stringify(one)) + 1;
      return bytes <= ANSWER_BYTES;
    };
    const own = this.#own();
    const [instances, members] = [own.instances.filter(fits), own.members.filter(fits)];
    const { startedAt } = this.#cluster.self;
    return { instances, members, isComplete: bytes <= ANSWER_BYTES, ...(startedAt && { startedAt }) };
  }
}

function isFailures(value: unknown): boolean {
  if (!isRecord(value)) return false;
  const { instances, members = [] } = value;
  return (
    Array.isArray(instances) && instances.every(isFailedInstance) && Array.isArray(members) && members.every(isFailure)
  );
}

function isFailedInstance(value: unknown): boolean {
  if (!isRecord(value)) return false;
  const { id, name, member, host, port, since, tags, failedAt } = value;
  return (
    Array.isArray(tags) &&
    [id, name, member, host, ...tags].every((text) => typeof text === 'string') &&
    [port, since, failedAt].every(Number.isFinite)
  );
}
