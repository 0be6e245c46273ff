import type { StreamAnswer, StreamRequest } from '../protocol/base/types.ts';
import type { GossipEngine } from '../protocol/engine.ts';
import type { StreamConnection } from '../transport/stream-connection.ts';
import type { Address } from '../util/address.ts';
import type { LinkKind } from '../wire/link.ts';
import type { StreamReader, StreamResult } from '../wire/stream.ts';
import type { PeerLinks } from './links/peer-links.ts';
import { OwnState } from './own-state.ts';
import { Pace } from './pace.ts';
import { StreamBudget } from './stream-budget.ts';
import type { NodeWorld } from './world.ts';

/** Runs `step`, which calls the engine, and then performs the actions that the engine has requested. */
type Turn = <T>(step: (nowMs: number) => T) => T;

/** What streams need from the outside world. */
type StreamWorld = Pick<NodeWorld, 'now' | 'soon' | 'after' | 'jobs' | 'connect' | 'onLinkFault'>;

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
