import { isRecord } from '../../cluster/input/checks.ts';
import type { Clock } from '../../core/util/clock.ts';
import type { Cluster } from '../../index.ts';
import type { FailedInstance, ServiceHealth } from './service-health.ts';

const ASKED = 3;
const ANSWER_MS = 1000;
const REPEAT_MS = 30_000;
/** As long as members list a failed member, ms. */
const KEPT_MS = 86_400_000;
/** The room for instances in one answer. */
const ANSWER_BYTES = 48_000;

/**
 * Gets the instances that failed before this agent started from other agents, because a new member never learns of
 * members that have already failed. It does not learn of their pruning either, so it asks again while it lists such
 * instances, and forgets those that another agent has forgotten.
 */
export class EarlierFailures {
  readonly #cluster: Cluster;
  readonly #health: ServiceHealth;
  readonly #clock: Clock;
  readonly #agents: () => Promise<readonly string[]>;
  #isAnswered = false;

  /** `agents` resolves with the names of the other agents. */
  constructor(cluster: Cluster, health: ServiceHealth, clock: Clock, agents: () => Promise<readonly string[]>) {
    this.#cluster = cluster;
    this.#health = health;
    this.#clock = clock;
    this.#agents = agents;
  }

  /** Asks now, and again as long as needed. From then on, this agent answers the others. */
  async ask(): Promise<void> {
    // A failed request counts as one without answers, and is repeated.
    const answers = await this.#answers().catch(() => []);
    if (!this.#isAnswered) this.#health.addReported(answers.flatMap(({ instances }) => instances));
    const lists = answers.filter(({ isComplete }) => isComplete && this.#isAnswered);
    const ids = lists.map(({ instances }) => new Set(instances.map(({ id }) => id)));
    this.#health.forgetReported(
      ({ id, failedAt }) => Date.now() - failedAt > KEPT_MS || ids.some((one) => !one.has(id)),
    );
    this.#isAnswered ||= answers.length > 0;
    this.#cluster.admin.failedInstances = () => this.#ownAnswer();
    const hasReported = this.#health.all.some(({ lost }) => lost.some(({ isReported }) => isReported));
    if ((hasReported || !this.#isAnswered) && !this.#cluster.isStopped)
      this.#clock.after(REPEAT_MS, () => void this.ask());
  }

  async #answers(): Promise<Answer[]> {
    const agents = await this.#agents();
    const first = Math.floor(Math.random() * agents.length);
    const asked = [...agents.slice(first), ...agents.slice(0, first)].slice(0, ASKED);
    return asked.length === 0 ? [] : (await this.#cluster.admin.failedInstancesAt(asked, ANSWER_MS)).filter(isAnswer);
  }

  /** If not all instances fit, one of each service that is down comes first. */
  #ownAnswer(): Answer {
    const ranked = this.#health.all.flatMap(({ lost, isDown }) =>
      lost.map((one, i) => ({ one, rank: isDown && i === 0 ? 0 : 1 })),
    );
    const instances: FailedInstance[] = [];
    let bytes = 0;
    for (const { one } of ranked.sort((a, b) => a.rank - b.rank)) {
      const { id, name, member, host, port, since, tags, failedAt } = one;
      const instance = { id, name, member, host, port, since, tags, failedAt };
      bytes += Buffer.byteLength(JSON.stringify(instance)) + 1;
      if (bytes > ANSWER_BYTES) return { instances, isComplete: false };
      instances.push(instance);
    }
    return { instances, isComplete: true };
  }
}

interface Answer {
  readonly instances: readonly FailedInstance[];
  readonly isComplete: boolean;
}

function isAnswer(value: unknown): value is Answer {
  return isRecord(value) && Array.isArray(value['instances']) && value['instances'].every(isFailedInstance);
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
