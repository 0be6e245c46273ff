import { BoundedMap } from '../../../core/util/bounded-map.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { errorMessage } from '../../../core/util/error-message.ts';
import { ERROR_CODES, HearsayError } from '../../../core/util/errors.ts';
import { ANY, type EventOf, type StageOf, StateMachine } from '../../../core/util/state-machine.ts';
import type { MapDriver } from '../../../features/maps/map-driver.ts';
import { stopped } from '../../bridge/abort.ts';
import { isRecord } from '../../input/checks.ts';
import { encodeMixed, parseMixed, piecesOf } from '../../leaf/request.ts';
import { deleteToken, isMapRequest, isWrite, type MapRequest } from './map-requests.ts';
import { MapWrites } from './map-writes.ts';

/** The time limit of a request, ms. */
export const MAP_REQUEST_MS = 8000;
/** A read goes to the next holder as well when the first has not answered within this time, ms. */
const HEDGE_MS = 1000;
/** How long a request waits for the announcement of a map that may have just been opened, ms. */
export const ANNOUNCED_MS = 1000;
/** How often a request looks at the holders again, ms. That sends nothing. */
export const CHECK_MS = 50;
/** Limits both our unanswered requests, and those of other members. Further ones fail. */
const MAP_REQUESTS_MAX = 4096;
const CLOCKS_MAX = 1024;

/**
 * Runs a request on a map of this node. Resolves with undefined when the node does not hold the map, or when its wall
 * clock has reached `untilMs`.
 */
type Serve = (request: MapRequest, value: Uint8Array, untilMs: number) => Promise<Uint8Array | undefined>;

/** The members to ask, the preferred one first. This node may be one of them. */
type HoldersFor = (request: Pick<MapRequest, 'map' | 'do'>) => readonly string[];

/** A request of this node to the holders of a map. */
export const MAP_REQUEST = new StateMachine('map request', [
  ['queued', 'send', 'sent'],
  // A read goes to a further holder, or a write is repeated.
  ['sent', 'send', 'sent'],
  ['sent', 'answer', 'settled'],
  // A read waits until the latest write to its map is settled, so that a client reads its own writes.
  ['queued', 'earlier write', 'behind write'],
  ['behind write', 'write settled', 'queued'],
  // That write has had no answer for HEDGE_MS, so the read goes ahead.
  ['behind write', 'send', 'sent'],
  ['sent', 'write settled', 'sent'],
  ['settled', 'write settled', 'settled'],
  // Looking up the holders can cause a warning, and the program's logger may then stop this node.
  ['settled', 'send', 'settled'],
  ['queued', 'write settled', 'queued'],
  [ANY, 'no holder', 'settled'],
  // The holder has answered with an error, the time is over, or this node stops.
  [ANY, 'error', 'settled'],
]);

interface Pending {
  /** A write gets a new id each time that it is sent, so that only the latest answer counts. */
  id: number;
  readonly request: MapRequest;
  readonly value: Uint8Array;
  readonly beganMs: number;
  /** `asked` has all members that got a read, and `awaited` those that have not answered. */
  readonly asked: Set<string>;
  readonly awaited: Set<string>;
  askedMs: number;
  stage: StageOf<typeof MAP_REQUEST>;
  cancelCheck(): void;
  settle(outcome: Uint8Array | HearsayError | undefined): void;
}

/**
 * Runs requests on members that hold a map, so that a node can use the map without a replica. All requests for a map
 * go to the same holder while it answers, so a client reads its own writes. The messages (NOTE.remote) are:
 *
 *   { id, request, untilMs? } | value       { id, isHeld, isLate?, wallMs? } | answer       { id, code, message }
 *   [length, ...] | a batch of requests
 *
 * `untilMs` is the deadline of a write (see MapWrites) by the holder's clock, which its answers tell in `wallMs`.
 */
export class MapHolders {
  readonly #driver: MapDriver;
  readonly #clock: Clock;
  readonly #serve: Serve;
  readonly #holdersFor: HoldersFor;
  readonly #pending = new Map<number, Pending>();
  readonly #writes = new Map<string, MapWrites<Pending>>();
  /** How far each holder's wall clock is ahead of ours, ms. The answer's delay only makes a deadline earlier. */
  readonly #aheadMs = new BoundedMap<string, number>(CLOCKS_MAX);
  /** It starts at the time, so that a late answer to this member's previous process matches no request. */
  #lastId: number;
  #serving = 0;

  constructor(driver: MapDriver, clock: Clock, serve: Serve, holdersFor: HoldersFor) {
    this.#holdersFor = holdersFor;
    this.#driver = driver;
    this.#clock = clock;
    this.#serve = serve;
    this.#lastId = 1000 * clock.wallMs();
    driver.onRemote = (from, body) => this.#receive(from, body);
  }

  /** Resolves with undefined when no member has announced the map. After ERR_TIMEOUT, a write may have been made. */
  ask(request: MapRequest, value: Uint8Array): Promise<Uint8Array | undefined> {
    if (this.#pending.size >= MAP_REQUESTS_MAX) return Promise.reject(tooMany());
    return new Promise((resolve, reject) => {
      const pending: Pending = {
        id: ++this.#lastId,
        request,
        value: request.do === 'delete' ? deleteToken(this.#driver.node, this.#lastId) : Uint8Array.from(value),
        beganMs: this.#clock.now(),
        asked: new Set(),
        awaited: new Set(),
        askedMs: 0,
        stage: 'queued',
        cancelCheck() {},
        settle: (outcome) => {
          take(pending, outcome instanceof Error ? 'error' : outcome ? 'answer' : 'no holder');
          const writes = this.#writes.get(request.map);
          writes?.delete(pending);
          if (!writes?.first) this.#writes.delete(request.map);
          this.#pending.delete(pending.id);
          pending.cancelCheck();
          if (outcome instanceof Error) reject(outcome);
          else resolve(outcome);
        },
      };
      this.#pending.set(pending.id, pending);
      if (isWrite(request)) this.#writesTo(request.map).add(pending);
      // A write may be waiting for the options (see Standby).
      else if (request.do !== 'options' && this.#writes.get(request.map)?.follow(pending))
        take(pending, 'earlier write');
      this.#advance(pending);
    });
  }

  /** Call this when a member is gone. Its next process may have another clock, or be of another release. */
  forget(member: string): void {
    this.#aheadMs.delete(member);
  }

  stop(): void {
    for (const { settle } of this.#pending.values()) settle(stopped());
  }

  #advance(pending: Pending): void {
    const { request, awaited, beganMs } = pending;
    const nowMs = this.#clock.now();
    pending.cancelCheck();
    pending.cancelCheck = this.#clock.after(CHECK_MS, () => this.#advance(pending));
    if (nowMs - beganMs >= MAP_REQUEST_MS) {
      const silent = [...awaited].join(', ') || 'the other members';
      const text = `map ${JSON.stringify(request.map)}: no answer from ${silent} within ${MAP_REQUEST_MS} ms`;
      pending.settle(new HearsayError('ERR_TIMEOUT', text));
      return;
    }
    const writes = this.#writes.get(request.map);
    writes?.advance(nowMs);
    // A read follows the writes before it, unless their holder is silent.
    if (!isWrite(request) && (pending.stage !== 'behind write' || nowMs - beganMs >= HEDGE_MS))
      this.#read(nowMs, pending);
    const isUnderWay = isWrite(request) ? writes?.isSending : awaited.size > 0;
    if (!isUnderWay && this.#driver.holdersOf(request.map).isFetched && nowMs - beganMs >= ANNOUNCED_MS)
      pending.settle(undefined);
  }

  #read(nowMs: number, pending: Pending): void {
    const { id, request, asked, awaited } = pending;
    const next = this.#holdersFor(request).find((name) => !asked.has(name));
    if (next === undefined || (awaited.size > 0 && nowMs - pending.askedMs < HEDGE_MS)) return;
    take(pending, 'send');
    asked.add(next);
    awaited.add(next);
    pending.askedMs = nowMs;
    this.#send(next, encodeMixed({ id, request }));
  }

  #writesTo(map: string): MapWrites<Pending> {
    const writes =
      this.#writes.get(map) ??
      new MapWrites<Pending>({
        holders: () => this.#holdersFor({ do: 'set', map }),
        takesBatches: (holder) => this.#aheadMs.has(holder),
        send: (...batch) => this.#write(...batch),
        release: (read) => {
          take(read, 'write settled');
          if (read.stage === 'queued') this.#read(this.#clock.now(), read);
        },
      });
    this.#writes.set(map, writes);
    return writes;
  }

  #write(holder: string, batch: readonly Pending[], limitMs: number): void {
    const untilMs = Math.floor(this.#clock.wallMs() + (this.#aheadMs.get(holder) ?? 0) + limitMs);
    const messages = batch.map((pending) => {
      take(pending, 'send');
      this.#pending.delete(pending.id);
      pending.id = ++this.#lastId;
      const { id, request, value, awaited } = pending;
      this.#pending.set(id, pending);
      awaited.clear();
      awaited.add(holder);
      return encodeMixed({ id, request, untilMs }, value);
    });
    const lengths = messages.map(({ length }) => length);
    const isBatch = messages.length > 1 && this.#aheadMs.has(holder);
    for (const message of isBatch ? [encodeMixed(lengths, ...messages)] : messages) this.#send(holder, message);
  }

  #send(to: string, message: Uint8Array): void {
    if (to === this.#driver.node) this.#clock.soon(() => this.#receive(to, message));
    else this.#driver.sendRemote(to, message);
  }

  #receive(from: string, body: Uint8Array): boolean {
    const { head, bytes } = parsed(body) ?? {};
    if (!bytes) return false;
    if (Array.isArray(head)) return isSplit(head, bytes) && this.#serveAll(from, piecesOf(bytes, head));
    if (!isRecord(head) || typeof head['id'] !== 'number') return false;
    const { id, request, isHeld, message } = head;
    if (request !== undefined) return this.#serveAll(from, [body]);
    if (typeof isHeld !== 'boolean' && typeof message !== 'string') return false;
    const pending = this.#pending.get(id);
    if (pending?.awaited.delete(from)) this.#onAnswer(pending, from, head, bytes);
    return true;
  }

  #onAnswer(pending: Pending, from: string, head: Record<string, unknown>, bytes: Uint8Array): void {
    const { isHeld, isLate, wallMs, code, message } = head;
    const writes = isWrite(pending.request) ? this.#writes.get(pending.request.map) : undefined;
    if (Number.isSafeInteger(wallMs)) this.#aheadMs.set(from, (wallMs as number) - this.#clock.wallMs());
    if (isHeld !== false) {
      const known = ERROR_CODES.find((one) => one === code) ?? 'ERR_LAYER_FAILED';
      const outcome = isHeld === true ? bytes.slice() : new HearsayError(known, `${message}`);
      if (writes) writes.noteAnswer(pending, () => pending.settle(outcome));
      else pending.settle(outcome);
    } else if (writes) writes.noteRefusal(this.#clock.now(), pending, isLate === true);
    else this.#advance(pending);
    // Late writes are sent again at the next check.
    if (isLate !== true) writes?.advance(this.#clock.now());
  }

  #serveAll(from: string, messages: readonly Uint8Array[]): boolean {
    const all = messages.flatMap((message) => askedIn(message) ?? []);
    if (all.length < messages.length) return false;
    // Our own answer takes no further turn, in which the deadline could pass and the write be repeated elsewhere.
    const reply = (answer: Uint8Array): unknown =>
      from === this.#driver.node ? this.#receive(from, answer) : this.#driver.sendRemote(from, answer);
    for (const asked of all) void this.#answer(asked).then(reply);
    return true;
  }

  async #answer({ id, request, value, untilMs }: Asked): Promise<Uint8Array> {
    try {
      if (++this.#serving > MAP_REQUESTS_MAX) throw tooMany();
      const answer = await this.#serve(request, value, untilMs);
      const wallMs = this.#clock.wallMs();
      if (answer) return encodeMixed({ id, isHeld: true, wallMs }, answer);
      return encodeMixed({ id, isHeld: false, isLate: wallMs >= untilMs, wallMs });
    } catch (error) {
      return encodeMixed({ id, code: Object(error).code, message: errorMessage(error) });
    } finally {
      this.#serving--;
    }
  }
}

function take(pending: Pending, event: EventOf<typeof MAP_REQUEST>): void {
  pending.stage = MAP_REQUEST.transition(pending.stage, event);
}

type Asked = Pick<Pending, 'id' | 'request' | 'value'> & { readonly untilMs: number };

function askedIn(message: Uint8Array): Asked | undefined {
  const { head, bytes } = parsed(message) ?? {};
  if (!bytes || !isRecord(head)) return undefined;
  const { id, request, untilMs = Number.POSITIVE_INFINITY } = head;
  if (typeof id !== 'number' || typeof untilMs !== 'number' || !isMapRequest(request)) return undefined;
  return { id, request, value: bytes.slice(), untilMs };
}

function isSplit(lengths: number[], bytes: Uint8Array): boolean {
  const areValid = lengths.length <= MAP_REQUESTS_MAX && lengths.every((one) => Number.isInteger(one) && one > 0);
  return areValid && lengths.reduce((sum, one) => sum + one, 0) === bytes.length;
}

function parsed(body: Uint8Array): ReturnType<typeof parseMixed> | undefined {
  try {
    return parseMixed(body);
  } catch {
    return undefined;
  }
}

function tooMany(): HearsayError {
  return new HearsayError('ERR_SEND_QUEUE_FULL', `map: ${MAP_REQUESTS_MAX} requests wait for an answer already`);
}
