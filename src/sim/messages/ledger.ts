/** The ways in which a program sends a message with a topic. */
export type Verb = 'publish' | 'broadcast' | 'send';

/** One subscription of one process. */
export interface Listener {
  readonly process: string;
  readonly topic: string;
  readonly isPrefix: boolean;
  /** True once subscribed() has resolved. */
  isConfirmed: boolean;
  /** The messages that must still arrive, unless a gap comes. */
  readonly owed: Set<number>;
  readonly received: Set<number>;
  /** The last published message that has arrived from each process. */
  readonly last: Map<string, number>;
  gaps: number;
}

interface Sent {
  readonly verb: Verb;
  readonly process: string;
  readonly topic: string;
  readonly atMs: number;
}

/** The reference model of messages with a topic. Each method throws when a guarantee is broken. */
export class MessageLedger {
  readonly #sent: Sent[] = [];
  readonly #listeners = new Set<Listener>();

  subscribe(process: string, topic: string, isPrefix: boolean): Listener {
    const listener: Listener = {
      process,
      topic,
      isPrefix,
      isConfirmed: false,
      owed: new Set(),
      received: new Set(),
      last: new Map(),
      gaps: 0,
    };
    this.#listeners.add(listener);
    return listener;
  }

  unsubscribe(listener: Listener): void {
    this.#listeners.delete(listener);
  }

  /** Returns the id of a new message. */
  send(sent: Sent): number {
    const id = this.#sent.push(sent) - 1;
    for (const listener of this.#listeners) {
      const isAddressed = sent.verb === 'publish' || (sent.verb === 'broadcast' && listener.process !== sent.process);
      if (isAddressed && listener.isConfirmed && matches(listener, sent.topic)) listener.owed.add(id);
    }
    return id;
  }

  /** A reliable send() has resolved. No gap excuses its loss. */
  confirm(id: number, listener: Listener): void {
    if (!listener.received.has(id)) listener.owed.add(id);
  }

  receive(listener: Listener, id: number, topic: string): Sent {
    const sent = this.#sent[id];
    if (sent?.topic !== topic || !matches(listener, topic))
      throw new Error(`misrouted: ${this.#describe(listener, id)}`);
    if (listener.received.has(id)) throw new Error(`twice: ${this.#describe(listener, id)}`);
    if (sent.verb === 'publish') {
      if (id < (listener.last.get(sent.process) ?? 0)) throw new Error(`order: ${this.#describe(listener, id)}`);
      listener.last.set(sent.process, id);
    }
    listener.received.add(id);
    listener.owed.delete(id);
    return sent;
  }

  /** A gap excuses the messages that were sent before it. */
  gap(listener: Listener): void {
    listener.gaps++;
    for (const id of listener.owed) if (this.#sent[id]?.verb !== 'send') listener.owed.delete(id);
  }

  /** Describes a message that is still owed, if there is one. */
  get missing(): string | undefined {
    for (const listener of this.#listeners) for (const id of listener.owed) return this.#describe(listener, id);
    return undefined;
  }

  get gaps(): number {
    return [...this.#listeners].reduce((sum, { gaps }) => sum + gaps, 0);
  }

  #describe({ process, topic }: Listener, id: number): string {
    return `message ${id} ${JSON.stringify(this.#sent[id])} for the subscription ${JSON.stringify(topic)} of ${process}`;
  }
}

function matches({ topic, isPrefix }: Listener, sent: string): boolean {
  return isPrefix ? sent.startsWith(topic) : sent === topic;
}
