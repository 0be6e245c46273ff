import { type BackoffPolicy, backoffMs } from '../../core/util/backoff.ts';
import type { Channel } from './channel.ts';
import type { Greeting } from './wire.ts';

const GREET_AGAIN: BackoffPolicy = { firstMs: 250, maxMs: 2000 };

/** Sends one kind of greeting, and repeats it until it has arrived. */
export class Greeter {
  readonly #channel: Channel;
  readonly #request: string;
  /** The members that share the next request. */
  readonly #planned = new Set<string>();

  constructor(channel: Channel, type: Greeting) {
    this.#channel = channel;
    this.#request = JSON.stringify({ type });
  }

  greetAll(): void {
    for (const { name } of this.#channel.cluster.members()) this.greet(name);
  }

  greet(member: string): void {
    if (this.#planned.size === 0) void Promise.resolve().then(() => this.#deliver());
    this.#planned.add(member);
  }

  async #deliver(): Promise<void> {
    const { cluster, sleeper } = this.#channel;
    let members = [...this.#planned];
    this.#planned.clear();
    let listening = new Set<string>();
    for (let failures = 1; ; failures++) {
      members = members.filter((name) => this.#channel.living(name)?.extended);
      if (members.length === 0) return;
      // A request to one member would open a connection to it. With this member as a second one, it travels in a packet.
      const outcome = await this.#channel.ask([...new Set([cluster.name, ...members])], this.#request);
      if (!outcome) return;
      // A member that listens before and after a silence has no program, as a simulated node without a Cluster. To go
      // on greeting it would keep virtual time running for ever.
      const before = listening;
      listening = await this.#listening(outcome.silent);
      members = [
        ...outcome.errors.keys(),
        ...outcome.silent.filter((name) => !before.has(name) || !listening.has(name)),
      ];
      if (members.length === 0 || !(await sleeper.sleep(backoffMs(GREET_AGAIN, failures, 0)))) return;
    }
  }

  /** Those that answer a probe, and whose thread is not blocked. */
  async #listening(members: readonly string[]): Promise<Set<string>> {
    const { cluster } = this.#channel;
    const unblocked = members.filter((name) => this.#channel.living(name)?.stalled === false);
    const probes = await Promise.allSettled(unblocked.map((name) => cluster.ping(name)));
    return new Set(unblocked.filter((_, i) => probes[i]?.status === 'fulfilled'));
  }
}
