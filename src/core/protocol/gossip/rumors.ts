import { LANE } from '../../kernels/contract.ts';
import { bytesOf, latin1, textOf, toHex } from '../../util/bytes.ts';
import { HearsayError } from '../../util/errors.ts';
import { RecentIds } from '../../util/recent-ids.ts';
import { MESSAGE, REJECT } from '../../wire/constants.ts';
import { encodeRumor, parseRumor, RUMOR_ID_BYTES, RUMOR_ORIGIN_BYTES_MAX, rumorPrefixBytes } from '../../wire/rumor.ts';
import { countReject } from '../base/stats.ts';
import { largestUpdate } from '../packets/outbox.ts';
import type { UpdateQueue } from '../packets/update-queue.ts';
import type { Context } from '../table/context.ts';
import { BLOCK_BYTES_MAX } from '../table/queue-fields.ts';
import type { RecordView } from '../table/record-view.ts';
import type { GossipTicks } from './gossip-ticks.ts';

const EMPTY = new Uint8Array(0);

/**
 * Spreads the broadcasts of programs, called rumors, by gossip (protocol §17). This node delivers each rumor once and
 * passes it on once.
 */
export class Rumors {
  readonly #context: Context;
  readonly #queue: UpdateQueue;
  readonly #ticks: GossipTicks;
  readonly #overheadBytes: () => number;
  readonly #seen: RecentIds;
  readonly #id = new Uint8Array(RUMOR_ID_BYTES);

  /** `overheadBytes` returns how many bytes the label and the encryption add to a gossip packet. */
  constructor(context: Context, queue: UpdateQueue, ticks: GossipTicks, overheadBytes: () => number) {
    this.#context = context;
    this.#queue = queue;
    this.#ticks = ticks;
    this.#overheadBytes = overheadBytes;
    // The second half is a margin for bursts, in which a late copy follows many newer broadcasts.
    this.#seen = new RecentIds(2 * context.config.seenRumorsMax);
  }

  start(): void {
    // The id consists of four random bytes and a counter of four bytes. The counter makes the id unique within one
    // process. The random bytes make it unique across restarts.
    this.#context.prng.fill(this.#id);
  }

  #check(payload: Uint8Array): void {
    const { config } = this.#context;
    const prefix = config.extensions ? rumorPrefixBytes(this.#origin.length) : 1;
    const limit = Math.min(BLOCK_BYTES_MAX, largestUpdate(config.udpBufferBytes, this.#overheadBytes())) - prefix;
    if (payload.length <= limit) return;
    throw new HearsayError(
      'ERR_BROADCAST_TOO_LARGE',
      `payload: expected at most ${limit} bytes so that it fits one packet of ${config.udpBufferBytes}, got ${payload.length}`,
    );
  }

  /** Our name, if it is short enough to be sent with rumors. */
  get #origin(): Uint8Array {
    const { name } = this.#context.self;
    return name.length <= RUMOR_ORIGIN_BYTES_MAX ? name : EMPTY;
  }

  /** Spreads a payload to all members. Throws ERR_BROADCAST_TOO_LARGE when it fits no packet. */
  broadcast(payload: Uint8Array): void {
    this.#check(payload);
    const { config, kernels, self } = this.#context;
    const origin = this.#origin;
    if (!config.extensions) {
      this.broadcastPlain(payload, 0);
      return;
    }
    this.#nextId();
    this.#seen.add(keyOf(this.#id, origin));
    this.#remember(this.#id, textOf(self.name));
    const at = this.#queue.open();
    this.#stage(
      encodeRumor(kernels.queue.u8, at, { id: this.#id, origin, payload }),
      0,
      rumorPrefixBytes(origin.length),
    );
  }

  /**
   * Queues `payload` as a plain memberlist user message, without a rumor id. The caller has checked that it fits into a
   * packet. The queue reports `token` once it has finished retransmitting the message.
   */
  broadcastPlain(payload: Uint8Array, token: number): void {
    const at = this.#queue.open();
    const { u8 } = this.#context.kernels.queue;
    u8[at] = MESSAGE.user;
    u8.set(payload, at + 1);
    this.#stage(at + 1 + payload.length, token, 0);
  }

  /**
   * Receives a rumor and passes it on. Returns its id, origin and payload, or undefined when it is known
   * already or invalid.
   */
  receive(record: RecordView, bytes: Uint8Array): { id: string; from: string; payload: Uint8Array } | undefined {
    const { kernels, stats } = this.#context;
    const { dataOffset, dataLength } = record;
    // parseRumor() starts at the message's type byte, which directly precedes the data, even inside a compound.
    const rumor = dataOffset === 0 ? -1 : parseRumor(bytes, dataOffset - 1, dataOffset + dataLength);
    if (typeof rumor === 'number') {
      countReject(stats, REJECT.truncated);
      return undefined;
    }
    stats.rumorsReceived++;
    if (!this.#seen.add(keyOf(rumor.id, rumor.origin))) {
      stats.rumorsDuplicate++;
      return undefined;
    }
    if (dataLength + 1 <= BLOCK_BYTES_MAX) {
      const start = this.#queue.open();
      this.#stage(encodeRumor(kernels.queue.u8, start, rumor), 0, rumorPrefixBytes(rumor.origin.length));
    }
    const from = textOf(rumor.origin);
    this.#remember(rumor.id, from);
    return { id: latin1(rumor.id), from, payload: rumor.payload.slice() };
  }

  /**
   * Marks broadcasts as seen that arrived by a route other than gossip. `ids` has one id per broadcast, as a latin1
   * string. Returns, for each id, whether it is new.
   */
  accept(ids: readonly string[], origin: string): boolean[] {
    const { stats } = this.#context;
    const name = bytesOf(origin);
    const originKey = name.length <= RUMOR_ORIGIN_BYTES_MAX ? latin1(name) : '';
    const areNew = ids.map((id) => this.#seen.add(id + originKey));
    stats.rumorsReceived += ids.length;
    for (const isNew of areNew) if (!isNew) stats.rumorsDuplicate++;
    // Record only the first new id in `updateMemory`, because a batch of broadcasts spreads as a single update.
    const first = ids[areNew.indexOf(true)];
    if (first !== undefined)
      this.#remember(
        Uint8Array.from(first, (character) => character.charCodeAt(0)),
        origin,
      );
    return areNew;
  }

  #remember(id: Uint8Array, from: string): void {
    this.#context.updateMemory.noteBroadcast(this.#context.timers.nowMs, toHex(id), from);
  }

  #stage(end: number, token: number, prefix: number): void {
    this.#queue.stage(end, 0, LANE.user, token, prefix, 0);
    this.#ticks.onQueued();
  }

  #nextId(): void {
    const id = this.#id;
    for (let i = id.length - 1; i >= 4; i--) {
      id[i] = ((id[i] as number) + 1) & 255;
      if (id[i] !== 0) return;
    }
  }
}

/**
 * The key for detecting duplicates. It includes the origin, because members with the same PRNG seed generate the same
 * ids.
 */
function keyOf(id: Uint8Array, origin: Uint8Array): string {
  return latin1(id) + latin1(origin);
}
