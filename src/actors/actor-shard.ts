import type { ShardClock } from '../index.ts';
import type { Deadline } from './deadline.ts';
import type { Definition } from './definition.ts';
import { invoke } from './invoke.ts';
import { Run } from './run.ts';
import type { States } from './states.ts';
import { encodeRefusal, Refusal, type Request } from './wire.ts';

/** What the shards of one host share. */
export interface ActorHost {
  readonly definition: Definition;
  readonly clock: ShardClock;
  /** For methods. */
  readonly deadline: Deadline;
  /** An id that no other run of a method in the cluster has. */
  nextRun(): string;
}

/** The unanswered calls of one key. */
interface Mailbox {
  size: number;
  /** The run of the method that has the turn. */
  run: Run | undefined;
  /** The calls that wait for the turn, the oldest first. */
  readonly waiting: { readonly run: Run; readonly start: () => void }[];
  /** Of the latest call that has succeeded. */
  answer: string | undefined;
}

/** The actors of an open shard. The methods of one key run one at a time, and their commits overlap them. */
export class ActorShard<S extends States = States> {
  readonly states: S;
  readonly #host: ActorHost;
  readonly #mailboxes = new Map<string, Mailbox>();

  constructor(host: ActorHost, statesOf: (isBusy: (key: string) => boolean) => S) {
    this.#host = host;
    this.states = statesOf((key) => this.#mailboxes.has(key));
  }

  /** The encoded result or refusal, or a promise of it. An exception of the program is a rejection. */
  answer(key: string, request: Request): string | Promise<string> {
    const known = this.#mailboxes.size > 0 ? this.#mailboxes.get(key) : undefined;
    const mailbox = known ?? { size: 0, run: undefined, waiting: [], answer: undefined };
    const refusal = this.#refusalOf(mailbox, key, request);
    if (refusal) return encodeRefusal(refusal);
    const running = this.#run(mailbox, key, request);
    // Most calls without a store have ended by now, and no other call has to find their mailbox.
    if (mailbox.size === 0) return mailbox.answer ?? running;
    if (!known) this.#mailboxes.set(key, mailbox);
    return running;
  }

  close(): void {
    this.states.close();
    for (const { run } of this.#mailboxes.values()) run?.abort(new Error('the shard of the actor has closed'));
  }

  #refusalOf({ size, run }: Mailbox, key: string, { method, chain }: Request): Refusal | undefined {
    const { name, methods, mailbox } = this.#host.definition;
    if (!methods.has(method))
      return new Refusal('ERR_METHOD_UNKNOWN', 'the call did not run: its owner has no such method');
    if (size >= mailbox) return new Refusal('ERR_MAILBOX_FULL', `the call did not run: ${size} calls of its key wait`);
    const start = chain.findIndex((frame) => frame[2] === run?.id);
    if (start < 0) return undefined;
    const cycle = [...chain.slice(start), [name, key]].map(([set, one]) => `${set}(${JSON.stringify(one)})`);
    return new Refusal(
      'ERR_CALL_CYCLE',
      `the call did not run, because it would wait for itself: ${cycle.join(' -> ')}`,
    );
  }

  /** Awaits only promises: with a synchronous method and state in memory, a call ends in its own turn. */
  async #run(mailbox: Mailbox, key: string, request: Request): Promise<string> {
    const { definition, deadline, clock } = this.#host;
    const run = new Run(request.chain, [definition.name, key, this.#host.nextRun()], clock);
    let waitedMs = 0;
    mailbox.size++;
    if (mailbox.run !== undefined) {
      const beganMs = clock.now();
      await new Promise<void>((start) => mailbox.waiting.push({ run, start }));
      waitedMs = clock.now() - beganMs;
    }
    mailbox.run = run;
    let outcome: string | { readonly error: unknown };
    try {
      if (request.timeoutMs > 0 && waitedMs >= request.timeoutMs)
        throw new Refusal('ERR_MAILBOX_FULL', 'the call did not run: it waited in the mailbox until its timeout');
      const opening = this.states.session();
      const session = opening instanceof Promise ? await opening : opening;
      const reading = session.read(key);
      const stored = reading instanceof Promise ? await reading : reading;
      run.session = session;
      const running = invoke({ definition, deadline, key, request, run }, stored);
      const { answer, state } = running instanceof Promise ? await running : running;
      if (state !== stored) session.write(key, state);
      outcome = answer;
    } catch (error) {
      outcome = { error };
    }
    run.isOver = true;
    passTurn(mailbox);
    try {
      // An exception may depend on the state too, so it also waits for the store.
      const confirming = run.session?.confirm();
      if (confirming) await confirming;
    } catch (error) {
      outcome = { error };
    }
    run.release();
    if (--mailbox.size === 0 && this.#mailboxes.size > 0) this.#mailboxes.delete(key);
    if (typeof outcome !== 'string') {
      if (outcome.error instanceof Refusal) return encodeRefusal(outcome.error);
      throw outcome.error;
    }
    mailbox.answer = outcome;
    return outcome;
  }
}

function passTurn(mailbox: Mailbox): void {
  const next = mailbox.waiting.shift();
  mailbox.run = next?.run;
  next?.start();
}
