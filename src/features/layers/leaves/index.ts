import type { BuiltInKind, BuiltInPort } from '../../../core/protocol/built-in.ts';
import type { Layer, MemberRef } from '../../../core/protocol/layer.ts';
import { socketHost } from '../../../core/util/address.ts';
import { BoundedMap } from '../../../core/util/bounded-map.ts';
import { ByteReader } from '../../../core/util/byte-reader.ts';
import { bytesOf, concatBytes } from '../../../core/util/bytes.ts';
import type { Tally } from '../broadcast/combine.ts';
import { bootIdOf, countOf, idOf } from '../broadcast/message.ts';
import { type AnyCommand, type Command, refuseCommand } from '../command.ts';
import { type AttachedLeaf, AttachedLeaves } from './attached-leaves.ts';
import { CoreCalls } from './calls.ts';
import { LeafDirectory } from './directory.ts';
import {
  CORE,
  encodeFrame,
  FRAME,
  type Frame,
  LEAVES_LAYER,
  OUTCOME,
  parseLeafMessage,
  SUBJECT,
  textField,
  words,
} from './message.ts';
import { deliveryError, UnicastRouter } from './unicast.ts';

/**
 * The maximum number of other core members that a leaf is told about, so that it has alternatives when its own core
 * members fail.
 */
const PLACES_MAX = 24;
/** The maximum number of requests from leaves that the program has not answered yet. */
const REQUESTS_MAX = 1024;
const FIND_TIMEOUT = 'ERR_TIMEOUT find: the member that stores the location of this leaf has not replied in time';

export interface LeavesOptions {
  /** A random HMAC key that only this member knows. */
  readonly secret: Uint8Array;
}

/** Arguments of the command `send`. Its answer is a value of DELIVERY. */
export interface LeafUnicast {
  readonly to: string;
  readonly data: Uint8Array;
}

/** Arguments of the command `answer`: the program's answer to a leaf's request. */
export interface LeafAnswer {
  readonly requestId: number;
  readonly outcome: number;
  readonly data: Uint8Array;
}

/** Result of the command `asker`: the leaf that sent a request. */
export interface Asker {
  readonly session: number;
  readonly name: string;
  /** The IP address from which the leaf sends. */
  readonly host: string;
}

export interface LeavesCommands {
  count: { args: undefined; answer: number };
  find: { args: string; answer: readonly string[] };
  send: { args: LeafUnicast; answer: number };
  answer: { args: LeafAnswer; answer: undefined };
  asker: { args: number; answer: Asker | undefined };
  gone: { args: number; answer: undefined };
  dismiss: { args: Uint8Array; answer: undefined };
}

/**
 * The layer with which a core member serves leaves, which are nodes that hold no member list (docs/leaves.md). A leaf
 * attaches to two core members. They forward broadcasts to it, and act on its behalf wherever the member list is
 * needed.
 *
 * The layer's commands are in LeavesCommands. The command `gone` waits until a
 * leaf's session has ended.
 *
 * A leaf's request reaches the program as an event: the request's number (f64), then the request.
 */
export const leaves: BuiltInKind<Layer, LeavesOptions | undefined> = {
  id: LEAVES_LAYER,
  name: 'leaves',
  // For these rate limits, all leaves together count as one member.
  limits: { bodyBytes: 80_000, perSecond: 100_000, answers: 64, takesStrangers: true },
  create: (port, options) => new Leaves(port, options?.secret),
};

class Leaves implements Layer {
  readonly #port: BuiltInPort;
  readonly #leaves: AttachedLeaves;
  readonly #directory: LeafDirectory;
  readonly #calls: CoreCalls;
  readonly #unicasts: UnicastRouter;
  /** The requests that were passed to the program, by their numbers, the oldest first. */
  readonly #requests = new BoundedMap<number, { readonly leaf: AttachedLeaf; readonly requestId: number }>(
    REQUESTS_MAX,
  );
  #lastRequestId = 0;
  #nowMs = 0;

  constructor(port: BuiltInPort, secret: Uint8Array | undefined) {
    this.#port = port;
    this.#directory = new LeafDirectory(port);
    const host = {
      changed: (nowMs: number, name: string, isHere: boolean) => this.#directory.noteOwn(nowMs, name, isHere),
      frame: (nowMs: number, leaf: AttachedLeaf, frame: Frame) => this.#onFrame(nowMs, leaf, frame),
      places: (name: string) => this.#places(name),
    };
    this.#leaves = new AttachedLeaves(port, host, secret);
    this.#unicasts = new UnicastRouter(port, this.#leaves, {
      forward: (to, fields, done) => this.#calls.ask(this.#nowMs, to, SUBJECT.deliver, fields, done),
      find: (name, done) => this.#find(this.#nowMs, name, done),
    });
    this.#calls = new CoreCalls(port, (nowMs, subject, fields, done) => {
      if (subject === SUBJECT.find) done(concatBytes(this.#directory.coresOf(nowMs, fields.text()).map(textField)));
      else if (subject === SUBJECT.deliver)
        this.#unicasts.onForwarded(nowMs, fields, (delivery) => done(Uint8Array.of(delivery)));
      else port.refuse();
    });
  }

  get dueMs(): number | undefined {
    const dueMs = Math.min(this.#leaves.dueMs, this.#directory.dueMs, this.#calls.dueMs);
    return Number.isFinite(dueMs) ? dueMs : undefined;
  }

  receive(nowMs: number, from: MemberRef, body: Uint8Array): void {
    this.#nowMs = nowMs;
    const message = parseLeafMessage(body);
    if (message) this.#leaves.receive(nowMs, from, message);
    else if (from.name === '') this.#port.refuse();
    else {
      const fields = new ByteReader(body.subarray(1));
      if (body[0] === CORE.ask) this.#calls.onAsk(nowMs, from, fields);
      else if (body[0] === CORE.answer) this.#calls.onAnswer(from, fields);
      else if (body[0] === CORE.notice) this.#directory.onNotified(nowMs, from, fields);
      else this.#port.refuse();
    }
  }

  membersChanged(nowMs: number): void {
    this.#directory.membersChanged(nowMs);
  }

  broadcastArrived(nowMs: number, id: string, origin: string, data: Uint8Array): void {
    this.#leaves.addUpdate(nowMs, bootIdOf(id), countOf(id), origin, data);
  }

  command(nowMs: number, ...call: AnyCommand): void {
    const [name, args, answer] = call as Command<LeavesCommands>;
    this.#nowMs = nowMs;
    if (name === 'count') answer(this.#leaves.size);
    else if (name === 'find') this.#find(nowMs, args, (cores = []) => answer(cores));
    else if (name === 'send') {
      const { to, data } = args;
      const unicast = { to, from: this.#port.self.name, id: this.#unicasts.nextId(), data };
      this.#unicasts.send(nowMs, unicast, answer);
    } else if (name === 'answer') {
      this.#onAnswer(nowMs, args);
      answer(undefined);
    } else if (name === 'asker') answer(this.#askerOf(args));
    else if (name === 'gone') this.#leaves.whenGone(args, () => answer(undefined));
    else if (name === 'dismiss') this.#leaves.dismiss(args, () => answer(undefined));
    else refuseCommand(name, answer);
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    for (const part of [this.#leaves, this.#directory, this.#calls]) if (nowMs >= part.dueMs) part.tick(nowMs);
  }

  #onFrame(nowMs: number, leaf: AttachedLeaf, frame: Frame): void {
    const { type, requestId, fields } = frame;
    const answer = (isDone: boolean, data: Uint8Array): void => this.#answer(leaf, requestId, isDone, data);
    if (type === FRAME.want) this.#leaves.repeat(nowMs, leaf, frame);
    else if (type === FRAME.broadcast) this.#broadcast(leaf, fields, answer);
    else if (type === FRAME.send) {
      // Derive the message id from the request number, which stays the same when the leaf repeats the request at
      // another core member.
      const unicast = { to: fields.text(), from: leaf.name, id: (leaf.bootId + requestId) >>> 0, data: fields.rest() };
      this.#unicasts.send(nowMs, unicast, (delivery) => {
        const error = deliveryError(unicast.to, delivery);
        answer(!error, bytesOf(error ? `${error.code} ${error.message}` : ''));
      });
    } else if (type === FRAME.find)
      this.#find(nowMs, fields.text(), (cores) =>
        answer(cores !== undefined, cores ? concatBytes(cores.map(textField)) : bytesOf(FIND_TIMEOUT)),
      );
    else if (type === FRAME.ask) this.#ask(leaf, requestId, fields.rest());
    else this.#port.refuse();
  }

  #broadcast(leaf: AttachedLeaf, fields: ByteReader, answer: (isDone: boolean, data: Uint8Array) => void): void {
    const id = idOf(fields.u32(), fields.u32());
    const request = { data: fields.rest().slice(), wantsReport: true, leaf: { id, name: leaf.name } };
    this.#port.callLayer('broadcast', 'send', request, (result) => {
      if (result instanceof Error) answer(false, bytesOf(result.message));
      else {
        const { delivered, silent, unconfirmed, names } = result as Tally;
        answer(true, concatBytes([words(delivered, silent, unconfirmed), ...names.map(textField)]));
      }
    });
  }

  /** Passes a request on to the program. */
  #ask(leaf: AttachedLeaf, requestId: number, text: Uint8Array): void {
    // If the map is full, set() below evicts the oldest request. Count that request as refused.
    if (this.#requests.size >= REQUESTS_MAX) this.#port.refuse();
    const number = ++this.#lastRequestId;
    this.#requests.set(number, { leaf, requestId });
    this.#port.report({ type: 'leafRequest', id: number }, leaf.name, text.slice());
  }

  /** Returns the leaf that sent this request, or undefined when the request is no longer known. */
  #askerOf(requestId: number): Asker | undefined {
    const leaf = this.#requests.get(requestId)?.leaf;
    return leaf && { session: leaf.session, name: leaf.name, host: socketHost(leaf.address.address.ip) };
  }

  #onAnswer(nowMs: number, { requestId, outcome, data }: LeafAnswer): void {
    const asked = this.#requests.get(requestId);
    this.#requests.delete(requestId);
    if (asked) this.#answer(asked.leaf, asked.requestId, outcome === OUTCOME.done, data, nowMs);
  }

  #answer(leaf: AttachedLeaf, requestId: number, isDone: boolean, data: Uint8Array, nowMs = this.#nowMs): void {
    // The leaf may have gone in the meantime.
    if (this.#leaves.find(leaf.name) !== leaf) return;
    const outcome = Uint8Array.of(isDone ? OUTCOME.done : OUTCOME.failed);
    this.#leaves.post(nowMs, leaf, encodeFrame(FRAME.answer, requestId, outcome, data));
  }

  /**
   * Looks up the core members to which a leaf is attached. `done` gets an empty list if there is no such leaf, and
   * undefined if the member that stores the leaf's directory entry has not replied.
   */
  #find(nowMs: number, name: string, done: (cores: string[] | undefined) => void): void {
    this.#calls.ask(nowMs, this.#directory.owner(nowMs, name), SUBJECT.find, [textField(name)], (answer) => {
      const fields = new ByteReader(answer ?? new Uint8Array(0));
      const cores: string[] = [];
      while (fields.left > 0) cores.push(fields.text());
      done(answer && cores);
    });
  }

  /** The encoded addresses of the core members for a leaf, best first. This member may be among them. */
  #places(name: string): Uint8Array {
    const chosen = this.#directory.choose(this.#nowMs, name, PLACES_MAX);
    return Uint8Array.from(chosen.flatMap(({ address: { ip, port } }) => [ip.length, ...ip, port & 255, port >> 8]));
  }
}
