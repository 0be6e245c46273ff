import { BoundedMap } from '../../../../core/util/bounded-map.ts';
import { ByteWriter } from '../../../../core/util/byte-writer.ts';
import { MessageReader } from '../../reconcile/codec.ts';
import type { StateEntry } from '../../reconcile/port.ts';
import type { WriterLog } from '../../reconcile/writer-log.ts';
import type { MapStore } from '../../store/map-store.ts';
import { nodeOf } from '../../store/record.ts';
import { BODY, RECORDS } from '../body.ts';
import { isSentByName, type RecordName, RecordRumors, readNames, writeEntries, writeNames } from './rumors.ts';

/** Approximate bytes of records for one request. */
const WANTED_BYTES_MAX = 1 << 20;
/** Maximum number of packets that answer one request. */
const ANSWER_PACKETS_MAX = 64;
/** After requesting a large record, we do not request it again for ASKED_MS. At most ASKED_MAX are remembered. */
const ASKED_MS = 2000;
const ASKED_MAX = 4096;

interface RequestsPort {
  send(to: string, kind: number, body: Uint8Array, isReliable: boolean): void;
  /** The member to ask for a lost write of this node. */
  sourceOf(node: string): string | undefined;
  /** True when the member is sent each record only once, and so has to request a lost one. */
  isSentOnce(peer: string): boolean;
  /** True while large records wait to be sent to the member anyway. */
  isBehind(peer: string): boolean;
}

/** The pause before a request and between two requests, ms. A write that was only overtaken arrives meanwhile. */
const GAP_MS = 150;
/** A write that was overwritten before it was sent leaves a gap that nobody can fill, so the requests have to end. */
const GAP_REQUESTS = 5;
/** A wider gap is no lost packet, but a late start, a partition, or a burst that is under way. */
const GAP_WIDTH_MAX = 128;
/** Maximum number of missing writes. Anti-entropy finds further ones. */
const MISSING_MAX = 512;

interface Missing extends RecordName {
  requestsLeft: number;
}

/**
 * Finds lost writes by the gaps that they leave in their writer's sequence numbers. Checksums cannot show them while
 * writes go on, because they then differ all the time.
 */
class SequenceGaps {
  /** When take() is due. */
  dueMs = Number.POSITIVE_INFINITY;
  readonly #log: WriterLog;
  /** For each writer, the sequence up to which its gaps have been noted. */
  readonly #noted = new BoundedMap<string, number>(MISSING_MAX);
  #missing: Missing[] = [];

  constructor(log: WriterLog) {
    this.#log = log;
  }

  /** Notes a record that has arrived, and that its writer sends only once. */
  note(nowMs: number, { writer, sequence }: RecordName): void {
    if (sequence === 1 || this.#log.isCovered(writer, sequence - 1)) return;
    const noted = this.#noted.get(writer) ?? 0;
    this.#noted.set(writer, Math.max(noted, sequence));
    let first = sequence;
    while (first - 1 > noted && !this.#has(writer, first - 1)) {
      first--;
      if (sequence - first > GAP_WIDTH_MAX) return;
    }
    for (; first < sequence && this.#missing.length < MISSING_MAX; first++)
      this.#missing.push({ writer, sequence: first, requestsLeft: GAP_REQUESTS });
    if (this.#missing.length > 0) this.dueMs = Math.min(this.dueMs, nowMs + GAP_MS);
  }

  /** The writes to request now, the oldest first. */
  take(nowMs: number): readonly RecordName[] {
    const wanted = this.#missing.filter(({ writer, sequence }) => !this.#has(writer, sequence));
    this.#missing = wanted.filter((missing) => --missing.requestsLeft > 0);
    this.dueMs = this.#missing.length > 0 ? nowMs + GAP_MS : Number.POSITIVE_INFINITY;
    return wanted;
  }

  /** The log forgets what it has seen beyond its 256th gap, but still finds the records. */
  #has(writer: string, sequence: number): boolean {
    return this.#log.isCovered(writer, sequence) || this.#log.slotOf(writer, sequence) >= 0;
  }
}

/**
 * Requests single records by name (writer and sequence), and answers such requests. A member lacks them because a rumor
 * carries only the name of a large record, or because a packet was lost.
 */
export class RecordRequests {
  readonly gaps: SequenceGaps;
  readonly #store: MapStore;
  readonly #packetBytes: number;
  readonly #port: RequestsPort;
  readonly #asked = new Map<string, number>();

  constructor(store: MapStore, packetBytes: number, port: RequestsPort) {
    this.gaps = new SequenceGaps(store.table.log);
    this.#store = store;
    this.#packetBytes = packetBytes;
    this.#port = port;
  }

  /** Requests those of the large records that `from` has named, and that we lack. */
  requestNamed(nowMs: number, from: string, names: readonly RecordName[]): void {
    const { log } = this.#store.table;
    const wanted = names.filter((name) => !log.isCovered(name.writer, name.sequence) && !this.#isAsked(nowMs, name));
    if (this.#asked.size >= ASKED_MAX) this.#asked.clear();
    for (const name of wanted) this.#asked.set(idOf(name), nowMs + ASKED_MS);
    if (wanted.length > 0) this.#request(from, wanted);
  }

  /** Requests the lost writes of all writers from one member, so that many writers cause no more packets than one. */
  tick(nowMs: number): void {
    if (nowMs < this.gaps.dueMs) return;
    const wanted = this.gaps.take(nowMs).filter((name) => !this.#isAsked(nowMs, name));
    const source = wanted[0] && this.#port.sourceOf(nodeOf(wanted[0].writer));
    if (source !== undefined) this.#request(source, wanted);
  }

  /**
   * Sends the requested records, up to about `bytesMax` bytes. The requester gets the rest through an exchange. Returns
   * the bytes sent, or undefined when the request cannot be read.
   */
  answer(to: string, request: Uint8Array, bytesMax: number): number | undefined {
    const input = new MessageReader(request);
    const names = readNames(input);
    if (!input.isComplete()) return undefined;
    const [store, port] = [this.#store, this.#port];
    const lost = new RecordRumors(store);
    const large: StateEntry[] = [];
    let bytes = 0;
    for (const { writer, sequence } of names) {
      const slot = store.table.log.slotOf(writer, sequence);
      if (slot < 0 || bytes > Math.min(bytesMax, WANTED_BYTES_MAX)) continue;
      const entry = store.read(slot);
      if (port.isSentOnce(to) && !isSentByName(entry, this.#packetBytes)) lost.add(slot, 1);
      else if (port.isBehind(to)) continue;
      else large.push(entry);
      bytes += entry.value.length;
    }
    // On a lossy network, repeated packets arrive sooner than a new TCP connection.
    lost.pack(this.#packetBytes, ANSWER_PACKETS_MAX, [to], (_, packet) => port.send(to, RECORDS, packet, false));
    if (large.length > 0) port.send(to, BODY.rumors, writeEntries(large), true);
    return bytes;
  }

  #request(to: string, names: readonly RecordName[]): void {
    const out = new ByteWriter();
    writeNames(out, names);
    if (out.length <= this.#packetBytes || names.length === 1) this.#port.send(to, BODY.want, out.written, false);
    else
      for (const half of [names.slice(0, names.length >> 1), names.slice(names.length >> 1)]) this.#request(to, half);
  }

  #isAsked(nowMs: number, name: RecordName): boolean {
    return this.#asked.size > 0 && (this.#asked.get(idOf(name)) ?? 0) > nowMs;
  }
}

function idOf({ writer, sequence }: RecordName): string {
  return `${sequence} ${writer}`;
}
