import type { MapDriver } from '../../driver/map-driver.ts';
import type { Clock } from '../../util/clock.ts';
import { errorMessage } from '../../util/error-message.ts';
import { ERROR_CODES, HearsayError } from '../../util/errors.ts';
import { stopped } from '../bridge/abort.ts';
import { isRecord } from '../input/checks.ts';
import { encodeMixed, parseMixed } from '../leaf/request.ts';
import { isMapRequest, isWrite, type MapRequest } from './map-requests.ts';

/** The time limit of a request, ms. */
export const MAP_REQUEST_MS = 8000;
/** A read goes to the next holder as well when the first has not answered within this time, ms. */
const HEDGE_MS = 1000;
/** How long a request waits for the announcement of a map that may have just been opened, ms. */
const ANNOUNCED_MS = 1000;
/** How often a request looks at the holders again, ms. That sends nothing. */
const CHECK_MS = 50;
/** Limits both our unanswered requests, and those of other members. Further ones fail. */
const MAP_REQUESTS_MAX = 4096;

/** Runs a request on a map of this node. Resolves with undefined when the node does not hold the map. */
type Serve = (request: MapRequest, value: Uint8Array) => Promise<Uint8Array | undefined>;

interface Pending {
  readonly request: MapRequest;
  readonly message: Uint8Array;
  readonly beganMs: number;
  /** `asked` has all members that got the request, and `awaited` those that have not answered. */
  readonly asked: Set<string>;
  readonly awaited: Set<string>;
  askedMs: number;
  cancelCheck(): void;
  settle(outcome: Uint8Array | HearsayError | undefined): void;
}

/**
 * Runs requests on members that hold a map, so that a node can use the map without a replica. All requests for a map
 * go to the same holder while it answers, so a client reads its own writes. The messages (NOTE.remote) are:
 *
 *   { id, request } | value       { id, isHeld } | answer       { id, code, message }
 */
export class MapHolders {
  readonly #driver: MapDriver;
  readonly #clock: Clock;
  readonly #serve: Serve;
  readonly #pending = new Map<number, Pending>();
  /** It starts at the time, so that a late answer to this member's previous process matches no request. */
  #lastId: number;
  #serving = 0;

  constructor(driver: MapDriver, clock: Clock, serve: Serve) {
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
      const id = ++this.#lastId;
      const pending: Pending = {
        request,
        message: encodeMixed({ id, request }, value),
        beganMs: this.#clock.now(),
        asked: new Set(),
        awaited: new Set(),
        askedMs: 0,
        cancelCheck() {},
        settle: (outcome) => {
          this.#pending.delete(id);
          pending.cancelCheck();
          if (outcome instanceof Error) reject(outcome);
          else resolve(outcome);
        },
      };
      this.#pending.set(id, pending);
      this.#advance(pending);
    });
  }

  stop(): void {
    for (const { settle } of this.#pending.values()) settle(stopped());
  }

  #advance(pending: Pending): void {
    const { request, asked, awaited, beganMs } = pending;
    const nowMs = this.#clock.now();
    const { announced, isFetched } = this.#driver.holdersOf(request.map);
    const next = announced.find((name) => !asked.has(name));
    // A write goes to one member at a time, because a second copy could overwrite a later write.
    const mayAsk = awaited.size === 0 || (!isWrite(request) && nowMs - pending.askedMs >= HEDGE_MS);
    pending.cancelCheck();
    pending.cancelCheck = this.#clock.after(CHECK_MS, () => this.#advance(pending));
    if (nowMs - beganMs >= MAP_REQUEST_MS) {
      const silent = [...awaited].join(', ') || 'the other members';
      const text = `map ${JSON.stringify(request.map)}: no answer from ${silent} within ${MAP_REQUEST_MS} ms`;
      pending.settle(new HearsayError('ERR_TIMEOUT', text));
    } else if (next !== undefined && mayAsk) {
      asked.add(next);
      awaited.add(next);
      pending.askedMs = nowMs;
      this.#driver.sendRemote(next, pending.message);
    } else if (awaited.size === 0 && isFetched && nowMs - beganMs >= ANNOUNCED_MS) pending.settle(undefined);
  }

  #receive(from: string, body: Uint8Array): boolean {
    const { head, bytes } = parsed(body) ?? {};
    if (!bytes || !isRecord(head) || typeof head['id'] !== 'number') return false;
    const { id, request, isHeld, code, message } = head;
    if (request !== undefined) {
      if (!isMapRequest(request)) return false;
      void this.#answer(id, request, bytes.slice()).then((answer) => this.#driver.sendRemote(from, answer));
      return true;
    }
    if (typeof isHeld !== 'boolean' && typeof message !== 'string') return false;
    const pending = this.#pending.get(id);
    if (!pending?.awaited.delete(from)) return true;
    if (isHeld === true) pending.settle(bytes.slice());
    else if (isHeld === false) this.#advance(pending);
    else pending.settle(new HearsayError(ERROR_CODES.find((one) => one === code) ?? 'ERR_LAYER_FAILED', `${message}`));
    return true;
  }

  async #answer(id: number, request: MapRequest, value: Uint8Array): Promise<Uint8Array> {
    try {
      if (++this.#serving > MAP_REQUESTS_MAX) throw tooMany();
      const answer = await this.#serve(request, value);
      return answer ? encodeMixed({ id, isHeld: true }, answer) : encodeMixed({ id, isHeld: false });
    } catch (error) {
      return encodeMixed({ id, code: Object(error).code, message: errorMessage(error) });
    } finally {
      this.#serving--;
    }
  }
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
