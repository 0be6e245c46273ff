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
  /** The id of the first message that was sent after it began. */
  readonly firstId: number;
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

/** The reference model of messages with a topic. */
export class MessageLedger {
  /** False while no fault keeps a member from knowing what it has lost. A gap then needs a lost message. */
  isInDoubt = false;
  /** The first wrong delivery. An error in a listener could end the process instead of the trial. */
  violation: string | undefined;
  /** The gaps that came without doubt, each with the number of messages before it. */
  readonly #certainGaps: [Listener, number][] = [];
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
      firstId: this.#sent.length,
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

  receive(listener: Listener, id: number, topic: string): void {
    const sent = this.#sent[id];
    if (sent?.topic !== topic || !matches(listener, topic))
      this.violation ??= `misrouted: ${this.#describe(listener, id)}`;
    if (listener.received.has(id)) this.violation ??= `twice: ${this.#describe(listener, id)}`;
    if (sent?.verb === 'publish') {
      if (id < (listener.last.get(sent.process) ?? 0)) this.violation ??= `order: ${this.#describe(listener, id)}`;
      listener.last.set(sent.process, id);
    }
    listener.received.add(id);
    listener.owed.delete(id);
  }

  /** A gap excuses the messages that were sent before it. */
  gap(listener: Listener): void {
    listener.gaps++;
    if (!this.isInDoubt) this.#certainGaps.push([listener, this.#sent.length]);
    for (const id of listener.owed) if (this.#sent[id]?.verb !== 'send') listener.owed.delete(id);
  }

  /** Describes a message that is still owed, if there is one. */
  get missing(): string | undefined {
    for (const listener of this.#listeners) for (const id of listener.owed) return this.#describe(listener, id);
    return undefined;
  }

  /** Describes a subscription that has had a gap, although all its messages have arrived. */
  get needlessGap(): string | undefined {
    const [listener] =
      this.#certainGaps.find(([one, count]) =>
        this.#sent
          .slice(one.firstId, count)
          .every(({ verb, topic }, i) => verb === 'send' || !matches(one, topic) || one.received.has(one.firstId + i)),
      ) ?? [];
    return listener && `the subscription ${JSON.stringify(listener.topic)} of ${listener.process}`;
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
