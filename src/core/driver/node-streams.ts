import type { StreamAnswer, StreamRequest, WantedState } from '../protocol/base/types.ts';
import type { GossipEngine } from '../protocol/engine.ts';
import type { StateDraft } from '../protocol/sync/state-draft.ts';
import type { StreamConnection } from '../transport/stream-connection.ts';
import type { Address } from '../util/address.ts';
import type { LinkKind } from '../wire/link.ts';
import type { StreamReader, StreamResult } from '../wire/stream.ts';
import type { PeerLinks } from './links/peer-links.ts';
import { Pace } from './pace.ts';
import { StreamBudget } from './stream-budget.ts';
import type { NodeWorld } from './world.ts';

/** Runs `step`, which calls the engine, and then performs the actions that the engine has requested. */
type Turn = <T>(step: (nowMs: number) => T) => T;

/** What streams need from the outside world. */
type StreamWorld = Pick<NodeWorld, 'now' | 'soon' | 'after' | 'jobs' | 'connect' | 'onLinkFault'>;

/**
 * The limit on the bytes of answers that are written in one turn. A write takes time on this thread, because the
 * operating system copies up to a few MiB of the answer at once.
 */
const TURN_BYTES = 2 * 1024 * 1024;

interface Made {
  readonly draft: StateDraft;
  /** The message, compressed. */
  readonly packed: Uint8Array;
  /** The encoded answer, and the key with which it was encoded. */
  answer: Answer | undefined;
}

interface Answer {
  readonly key: Uint8Array | undefined;
  /** The encoded bytes; undefined while encoding is in progress. */
  bytes: Uint8Array | undefined;
  readonly waiting: ((bytes: Uint8Array) => void)[];
}

type Taker = (made: Made | Error) => void;

/**
 * Encodes our full state for a stream. Concurrent requests share one encoded and compressed copy, which is cached until
 * the member table changes. Without this sharing, each incoming request, which needs only 29 bytes, could make us
 * encode a hundred thousand members. Only one state is encoded at a time, and the work is spread over several turns.
 */
class OwnState {
  readonly #engine: GossipEngine;
  readonly #world: Pick<NodeWorld, 'soon' | 'jobs'>;
  readonly #pace: Pace;
  readonly #kept = new Map<WantedState, Made>();
  /** The states whose encoding has not begun yet, in order, each with the callers that want it. */
  readonly #wanted = new Map<WantedState, Taker[]>();
  #isMaking = false;

  constructor(engine: GossipEngine, world: Pick<NodeWorld, 'soon' | 'jobs'>, pace: Pace) {
    this.#engine = engine;
    this.#world = world;
    this.#pace = pace;
  }

  /** Encodes our state as a stream request, and passes the bytes to `done`, ready to be written. */
  request(state: WantedState, done: (bytes: Uint8Array | Error) => void): void {
    this.#make(state, (made) => {
      if (made instanceof Error) done(made);
      else this.#pace.finish(this.#engine.sealStream(made.packed, true), done);
    });
  }

  /**
   * Passes our state to `done`, encoded as an answer. Everybody who gets the same state gets the same array. With
   * encryption, the nonce is therefore reused. That is safe here, because the plaintext is the same too.
   */
  answer(state: WantedState, done: (bytes: Uint8Array | Error) => void): void {
    this.#make(state, (made) => {
      if (made instanceof Error) {
        done(made);
        return;
      }
      const key = this.#engine.config.keyring?.primary;
      if (made.answer?.key !== key || made.answer === undefined) made.answer = this.#encode(made.packed, key);
      const write = (bytes: Uint8Array): void => this.#pace.next(() => done(bytes), bytes.length / TURN_BYTES);
      if (made.answer.bytes) write(made.answer.bytes);
      else made.answer.waiting.push(write);
    });
  }

  #encode(packed: Uint8Array, key: Uint8Array | undefined): Answer {
    const answer: Answer = { key, bytes: undefined, waiting: [] };
    this.#pace.finish(this.#engine.sealStream(packed, false), (bytes) => {
      answer.bytes = bytes;
      for (const write of answer.waiting.splice(0)) write(bytes);
    });
    return answer;
  }

  #make(state: WantedState, taker: Taker): void {
    const kept = this.#kept.get(state);
    if (kept?.draft.isCurrent) {
      taker(kept);
      return;
    }
    const takers = this.#wanted.get(state);
    if (takers) takers.push(taker);
    else this.#wanted.set(state, [taker]);
    this.#begin();
  }

  #begin(): void {
    if (this.#isMaking || this.#wanted.size === 0) return;
    this.#isMaking = true;
    // First handle everything that has arrived by now, so that simultaneous requests share one state.
    this.#world.soon(() => {
      const [state, takers] = this.#wanted.entries().next().value as [WantedState, Taker[]];
      this.#wanted.delete(state);
      this.#write(this.#engine.draftState(state), (made) => {
        if (!(made instanceof Error)) this.#kept.set(state, made);
        this.#isMaking = false;
        this.#begin();
        for (const taker of takers) taker(made);
      });
    });
  }

  #write(draft: StateDraft, done: Taker): void {
    if (draft.advance()) {
      this.#pace.next(() => this.#write(draft, done));
      return;
    }
    const finish = (packed: Uint8Array | Error): void =>
      done(packed instanceof Error ? packed : { draft, packed, answer: undefined });
    const packed = this.#engine.packStream(draft.finish());
    if (packed instanceof Uint8Array) finish(packed);
    else this.#world.jobs.pack(packed, finish);
  }
}

/** What all streams of one node share. */
export class NodeStreams {
  readonly engine: GossipEngine;
  readonly world: StreamWorld;
  readonly turn: Turn;
  readonly budget: StreamBudget;
  readonly ownState: OwnState;
  isStopped = false;
  /**
   * Returns the manager of the links (persistent streams) of this kind; undefined when this node does not serve them.
   */
  links: (kind: LinkKind) => PeerLinks | undefined = () => undefined;
  readonly pace: Pace;
  /** Idle connections that other members keep open to notice at once when this process ends. The oldest comes first. */
  readonly watchers = new Set<StreamConnection>();
  /** Where our latest watch connection went, unless the other side has closed it gracefully. */
  watched: Address | undefined;

  constructor(engine: GossipEngine, world: StreamWorld, turn: Turn, bytesMax?: number) {
    this.engine = engine;
    this.world = world;
    this.turn = turn;
    this.budget = new StreamBudget(bytesMax);
    this.pace = new Pace(world);
    this.ownState = new OwnState(engine, world, this.pace);
  }

  stop(): void {
    this.isStopped = true;
  }

  /**
   * Feeds a chunk to a stream's reader. `done` is called once a message is complete: either now, or after a background
   * job has decrypted and decompressed it.
   */
  read(reader: StreamReader, chunk: Uint8Array, done: (result: StreamResult) => void): void {
    const step = reader.pushOrDefer(chunk);
    if (step === 'more') return;
    if (step.kind === 'open') this.world.jobs.open(step, (outcome) => done(reader.finishJob(outcome)));
    else done(step);
  }

  /**
   * Runs the preparation of a request, one step per turn of the event loop, and then calls `done`. As with complete(),
   * `done` is not called when `isOver` returns true or the node has stopped.
   */
  prepare(request: StreamRequest, isOver: () => boolean, done: () => void): void {
    if (request.preparation?.next().done !== false) {
      done();
      return;
    }
    this.pace.next(() => {
      if (!this.isStopped && !isOver()) this.prepare(request, isOver, done);
    });
  }

  /**
   * Finishes a deferred answer by calling its `rest` function, once per turn of the event loop, and then calls `done`.
   * `done` is not called when `isOver` returns true or the node has stopped.
   */
  complete(answer: StreamAnswer, isOver: () => boolean, done: (answer: StreamAnswer) => void): void {
    const { rest } = answer;
    if (rest === undefined) {
      done(answer);
      return;
    }
    this.pace.next(() => {
      if (!this.isStopped && !isOver()) this.complete(this.turn(rest), isOver, done);
    });
  }
}
