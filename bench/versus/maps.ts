/**
 * Two replicas of a map find out what differs, and exchange it: the records of 1,000 writers, with the
 * default strategy. Everything runs as in a node, except that messages need no network.
 */
import { createHash } from 'node:crypto';
import type { Backend } from '../../src/core/kernels/backend.ts';
import type { PacketCodec } from '../../src/core/kernels/contract.ts';
import { bytesOf, textOf } from '../../src/core/util/bytes.ts';
import { mixBits } from '../../src/core/util/hash.ts';
import type { StateEntry } from '../../src/features/maps/reconcile/port.ts';
import { CHECKSUM_FIRST } from '../../src/features/maps/reconcile/strategies.ts';
import { Exchanges } from '../../src/features/maps/replication/exchange/exchanges.ts';
import { MapStore } from '../../src/features/maps/store/map-store.ts';
import { decodeValue, encodeValue, KEY_SPACE, recordKey, writerOf } from '../../src/features/maps/store/record.ts';
import { KIND } from '../../src/features/maps/store/record-table.ts';
import type { VersusSubject } from './contenders.ts';

export const KEYS = 10_000;
const WRITERS = 1000;
const KEYS_PER_WRITER = KEYS / WRITERS;
const START_MS = 1_700_000_000_000;
/** Messages up to this length are sent as packets. */
const PACKET_BYTES = 1200;

export class MapPair implements VersusSubject {
  readonly #differences: number;
  readonly #codec: PacketCodec;
  readonly #packed = new Uint8Array(PACKET_BYTES);
  readonly #stores: readonly MapStore[];
  readonly #sides: readonly Exchanges[];
  readonly #sequences = new Uint32Array(WRITERS);
  readonly #writtenMs = new Float64Array(KEYS);
  #nowMs = START_MS;
  #writes = 0;
  #bytes = 0;

  constructor(backend: Backend, differences: number) {
    this.#differences = differences;
    this.#codec = backend.createPacketCodec({ packetCapacity: 1, recordCapacity: 1, inboxBytes: 64, scratchBytes: 64 });
    this.#stores = ['a', 'b'].map((node) => makeStore(node, backend, () => this.#nowMs));
    this.#sides = this.#stores.map((store, side) => this.#exchangesOf(store, side));
    for (let key = 0; key < KEYS; key++) {
      const entry = this.#write(key);
      for (const store of this.#stores) store.apply(0, [entry], []);
    }
  }

  /**
   * Writes keys anew, evenly spread. The writes of half of the writers reach only one side, those of the
   * others only the other side.
   */
  before(): void {
    this.#writes++;
    for (let i = 0; i < this.#differences; i++) {
      const key = Math.floor((i * KEYS) / this.#differences);
      this.#stores[writerOfKey(key) % 2]?.apply(0, [this.#write(key)], []);
    }
  }

  /** One conversation that the first side opens. */
  run(): void {
    this.#bytes = 0;
    const [opener, acceptor] = this.#sides as [Exchanges, Exchanges];
    opener.begin(0, 'other', { strategy: CHECKSUM_FIRST, mode: 'pushPull', salt: this.#writes });
    for (let before = -1; before !== this.#bytes; ) {
      before = this.#bytes;
      while (opener.work(0)) {}
      while (acceptor.work(0)) {}
    }
  }

  bytes(): number {
    return this.#bytes;
  }

  /** Throws when the two sides are not equal. */
  view(): string {
    const [one, other] = this.#stores.map((store) => linesOf(store).join(''));
    if (one !== other) throw new Error('the two maps still differ');
    return `${KEYS} keys ${createHash('sha256')
      .update(other as string)
      .digest('hex')
      .slice(0, 16)}`;
  }

  #exchangesOf(store: MapStore, side: number): Exchanges {
    return new Exchanges({
      store,
      packetBytes: PACKET_BYTES,
      random: Math.random,
      send: (_, body, isReliable, ticket) => {
        const length = isReliable ? -1 : this.#codec.compress(body, this.#packed.subarray(0, body.length));
        this.#bytes += length < 0 ? body.length : length;
        this.#sides[1 - side]?.receive(0, 'other', body);
        if (ticket !== 0) this.#sides[side]?.sent(0, ticket, true);
      },
      finished: ({ problem }) => {
        if (problem !== undefined) throw new Error(problem);
      },
    });
  }

  #write(key: number): StateEntry {
    const writer = writerOfKey(key);
    const sequence = (this.#sequences[writer] as number) + 1;
    this.#sequences[writer] = sequence;
    this.#nowMs += 3;
    const base = { timeMs: this.#writtenMs[key] as number, counter: 0 };
    this.#writtenMs[key] = this.#nowMs;
    return {
      key: recordKey(KEY_SPACE.shared, new Uint8Array(0), bytesOf(`service/${String(key).padStart(7, '0')}`)),
      writer: writerOf(`node-${String(writer).padStart(4, '0')}`, 1, false),
      sequence,
      timeMs: this.#nowMs,
      counter: 0,
      kind: KIND.value,
      value: encodeValue({ expiresMs: 0, base, payload: bytesOf(valueText(key, this.#writes)) }),
    };
  }
}

const writerOfKey = (key: number) => Math.floor(key / KEYS_PER_WRITER);

/**
 * 32 hex digits that depend on the key and on how often it was written, as in
 * bench/drivers/peers/src/maps.rs.
 */
function valueText(key: number, writes: number): string {
  const word = (i: number) => mixBits(Math.imul(key, 0x9e3779b9) ^ mixBits(writes * 4 + i));
  return [0, 1, 2, 3].map((i) => word(i).toString(16).padStart(8, '0')).join('');
}

function makeStore(node: string, { mapRecords }: Backend, wallMs: () => number): MapStore {
  return new MapStore({
    node,
    generation: 1,
    wallMs,
    hashKey: Uint32Array.of(1, 2, 3, 4),
    kernel: mapRecords,
    limits: { keyBytes: 1024, valueBytes: 65_536, records: 1_000_000, ownRecords: 1_000_000, totalBytes: 2 ** 28 },
    driftMaxMs: 60_000,
    dormantMax: 0,
  });
}

function linesOf(store: MapStore): string[] {
  return [...store.all()]
    .map((slot) => {
      const { key, value } = store.read(slot);
      return `${textOf(key.subarray(1))} ${textOf(decodeValue(value)?.payload ?? key)}\n`;
    })
    .sort();
}
