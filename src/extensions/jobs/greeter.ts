import type { Channel } from './channel.ts';
import type { Greeting } from './wire.ts';

/**
 * Sends one kind of greeting to members of 0.8.0, which neither make nor read offers. Both sides greet at their start
 * and at a join, because either may learn of the other before its program has called jobs().
 */
export class Greeter {
  readonly #channel: Channel;
  readonly #type: Greeting;
  /** The members that share the next request. */
  #planned: Set<string> | undefined;

  constructor(channel: Channel, type: Greeting) {
    this.#channel = channel;
    this.#type = type;
  }

  greetAll(): void {
    for (const { name } of this.#channel.cluster.members()) this.greet(name);
  }

  greet(name: string): void {
    const { cluster, directory } = this.#channel;
    if (!directory.needsGreeting(name) || !this.#channel.living(name)?.extended) return;
    if (!this.#planned) void Promise.resolve().then(() => this.#deliver());
    // A request to one member would open a connection to it. With this member as a second one, it travels in a packet.
    this.#planned ??= new Set([cluster.name]);
    this.#planned.add(name);
  }

  #deliver(): void {
    const members = [...(this.#planned ?? [])];
    this.#planned = undefined;
    void this.#channel.deliver(members, () => JSON.stringify({ type: this.#type }));
  }
}
