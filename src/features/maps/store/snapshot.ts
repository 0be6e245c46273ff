import { Hash64 } from '../../../core/kernels/js/hash64.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf, concatBytes, latin1, textOf } from '../../../core/util/bytes.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { EntryReader, EntryWriter, MessageReader } from '../reconcile/codec.ts';
import type { StateEntry, WriterVersion } from '../reconcile/port.ts';
import { REPLICA_SHARE } from './capacity.ts';
import { checkCapacity, checkValue } from './limits.ts';
import type { MapStore } from './map-store.ts';
import { hasEnded } from './precedence.ts';
import { readPurged, writePurged } from './purged-tombstones.ts';
import { decodeValue, KEY_SPACE, parseKey } from './record.ts';
import { MAGIC, newerVersionProblem } from './snapshot-version.ts';
import type { Dormant } from './store-types.ts';

/**
 * The file format of a map's snapshot (docs/internals/wire.md §12): a magic line, followed by frames. Each frame ends
 * with a hash of the file so far, and the last frame has the kind `end`. So a damaged or truncated file is detected.
 *
 *   "hearsay map 1\n"
 *   { kind u8 | length u32 LE | body | hash u64 LE } ...
 *   kind: 1 name, 2 versions, 3 dormant tombstones, 4 entries, 5 end, 6 where something was deleted
 *
 * The hash is XXH3-64 of kind, length and body, seeded with the hash before it. The number in the first line is the
 * format's version.
 */
const FRAME = { name: 1, versions: 2, dormant: 3, entries: 4, end: 5, purged: 6 } as const;
const HEAD_BYTES = 5;
const HASH_BYTES = 8;
const FRAME_BYTES = 65_536;
/** Maximum number of records in one frame. A reader rejects a frame with more. */
const ENTRIES_MAX = 512;
const VERSIONS_MAX = 256;
const DORMANT_MAX = 1024;
const RUNS_MAX = 1024;

/** The content of a restored snapshot. */
export interface RestoredSnapshot {
  /** Number of records in the snapshot, tombstones included. */
  readonly records: number;
  /** Size of the snapshot in bytes. */
  readonly bytes: number;
}

/**
 * Makes the pieces of a snapshot. The coverage (which writes the store has seen, reconcile/port.ts) is written first,
 * and the records afterwards. So even if the map changes meanwhile, the file contains every record that it claims to
 * cover, or a newer one. With `keys`, the snapshot has only the records of these keys, and no coverage.
 */
export function* snapshotChunks(
  store: MapStore,
  name: string,
  keys?: readonly Uint8Array[],
): IterableIterator<Uint8Array> {
  const frames = new Frames();
  yield MAGIC;
  frames.feed(MAGIC);
  yield frames.frame(FRAME.name, bytesOf(name));
  const versions = keys ? [] : [...store.log.versions()];
  for (let i = 0; i < versions.length; i += VERSIONS_MAX)
    yield frames.frame(FRAME.versions, encodeVersions(versions.slice(i, i + VERSIONS_MAX)));
  const dormant = keys ? [] : [...store.tombstones.dormants.deleted];
  for (let i = 0; i < dormant.length; i += DORMANT_MAX)
    yield frames.frame(FRAME.dormant, encodeDormant(dormant.slice(i, i + DORMANT_MAX)));
  let body = new ByteWriter(FRAME_BYTES);
  let writer = new EntryWriter(body);
  let count = 0;
  for (const slot of keys ? slotsOf(store, keys) : store.all()) {
    writer.entry(store.read(slot));
    if (++count < ENTRIES_MAX && body.length < FRAME_BYTES) continue;
    yield frames.frame(FRAME.entries, counted(count, body));
    body = new ByteWriter(FRAME_BYTES);
    writer = new EntryWriter(body);
    count = 0;
  }
  if (count > 0) yield frames.frame(FRAME.entries, counted(count, body));
  // Write the deletion history (`purged`) last. A tombstone may be garbage-collected while the snapshot is being
  // written, and can then be missing from both the records and the dormant tombstones in the file. A history that is
  // written afterwards still contains that deletion.
  const purged = new ByteWriter();
  writePurged(purged, keys ? [] : store.tombstones.purged);
  if (purged.length > 1) yield frames.frame(FRAME.purged, purged.toBytes());
  yield frames.frame(FRAME.end, new Uint8Array(0));
}

/**
 * Restores a snapshot completely or not at all. Throws ERR_SNAPSHOT_INVALID and ERR_MAP_LIMIT. In the result,
 * `latestMs` is the latest stamp in the snapshot, so the snapshot was taken at that time or later.
 */
export function restoreSnapshot(
  store: MapStore,
  name: string,
  nowMs: number,
  bytes: Uint8Array,
): RestoredSnapshot & { readonly latestMs: number } {
  const { entries, versions, dormant, purged, holder } = read(bytes);
  if (holder !== name) throw invalid(`it belongs to map ${JSON.stringify(holder)}, not ${JSON.stringify(name)}`);
  checkFits(store, entries);
  for (const entry of entries) {
    const key = parseKey(entry.key);
    if (key) store.restore(entry, key);
  }
  for (const { writer, max, gc, ahead } of versions) {
    store.apply(nowMs, [], [{ writer, from: 0, to: max }]);
    for (let i = 0; i < ahead.length; i += 2) {
      store.apply(nowMs, [], [{ writer, from: (ahead[i] as number) - 1, to: ahead[i + 1] as number }]);
    }
    if (gc > 0) store.table.log.collect(writer, gc);
  }
  for (const [key, value] of dormant) store.tombstones.dormants.keep(key, value);
  store.tombstones.purged.restore(purged);
  store.adopt();
  const latestMs = entries.reduce((latest, { timeMs }) => Math.max(latest, timeMs), 0);
  return { records: entries.length, bytes: bytes.length, latestMs };
}

/**
 * Checks the values of a snapshot against what a replica accepts. `totalBytes` is not checked: overwrites by other
 * members can take a map beyond that limit, and a snapshot of such a map must still be restorable.
 */
function checkFits(store: MapStore, entries: readonly StateEntry[]): void {
  const { values } = store.capacity;
  const { wallMs } = store;
  const size = { records: values, ownRecords: 0, totalBytes: 0 };
  const owned = new Map<string, number>();
  for (const entry of entries) {
    const key = parseKey(entry.key);
    if (!key || hasEnded(entry, wallMs) || key.space === KEY_SPACE.horizon) continue;
    checkValue(store.limits, decodeValue(entry.value)?.payload.length ?? 0);
    if (key.space === KEY_SPACE.own) {
      const count = (owned.get(latin1(key.group)) ?? 0) + 1;
      owned.set(latin1(key.group), count);
      size.ownRecords = Math.max(size.ownRecords, count);
    }
    if (store.table.find(entry.key) < 0 && store.lacks(entry, key)) size.records++;
  }
  if (size.records > values) checkCapacity(store.limits, size, REPLICA_SHARE);
}

interface Contents {
  holder: string;
  readonly entries: StateEntry[];
  readonly versions: WriterVersion[];
  readonly dormant: [string, Dormant][];
  readonly purged: [place: number, timeMs: number][];
}

function read(bytes: Uint8Array): Contents {
  const contents: Contents = { holder: '', entries: [], versions: [], dormant: [], purged: [] };
  if (latin1(bytes.subarray(0, MAGIC.length)) !== latin1(MAGIC))
    throw invalid(newerVersionProblem(bytes) ?? 'it does not begin like a snapshot');
  const frames = new Frames();
  frames.feed(MAGIC);
  for (let at = MAGIC.length; ; ) {
    if (at + HEAD_BYTES + HASH_BYTES > bytes.length)
      throw invalid(`it ends after ${bytes.length} bytes, in the middle`);
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    const kind = bytes[at] as number;
    const end = at + HEAD_BYTES + view.getUint32(at + 1, true);
    if (end + HASH_BYTES > bytes.length) throw invalid(`it ends after ${bytes.length} bytes, in the middle`);
    const isSame = frames.isNext(bytes.subarray(at, end), bytes.subarray(end, end + HASH_BYTES));
    if (!isSame) throw invalid(`the frame at byte ${at} is damaged`);
    addPart(contents, kind, bytes.subarray(at + HEAD_BYTES, end), at);
    at = end + HASH_BYTES;
    if (kind !== FRAME.end) continue;
    if (at !== bytes.length) throw invalid(`${bytes.length - at} bytes follow its end`);
    return contents;
  }
}

function addPart(contents: Contents, kind: number, body: Uint8Array, at: number): void {
  const input = new MessageReader(body);
  if (kind === FRAME.name) {
    contents.holder = textOf(body);
    return;
  }
  if (kind === FRAME.versions) contents.versions.push(...new EntryReader(input).versions());
  else if (kind === FRAME.entries) contents.entries.push(...new EntryReader(input).entries());
  else if (kind === FRAME.dormant) contents.dormant.push(...decodeDormant(input));
  else if (kind === FRAME.purged) contents.purged.push(...readPurged(input));
  else if (kind !== FRAME.end) throw invalid(`the frame at byte ${at} is of an unknown kind`);
  if (!input.isComplete()) throw invalid(`the frame at byte ${at} cannot be read`);
}

function* slotsOf(store: MapStore, keys: readonly Uint8Array[]): IterableIterator<number> {
  for (const key of keys) {
    const slot = store.table.find(key);
    if (slot >= 0) yield slot;
  }
}

function encodeVersions(versions: readonly WriterVersion[]): Uint8Array {
  const out = new ByteWriter();
  const writer = new EntryWriter(out);
  out.varint(versions.length);
  for (const version of versions) writer.version(version, RUNS_MAX);
  return out.toBytes();
}

function encodeDormant(dormant: readonly (readonly [string, Dormant])[]): Uint8Array {
  const out = new ByteWriter();
  out.varint(dormant.length);
  for (const [key, { writer, timeMs, counter, keptMs }] of dormant) {
    out.varint(key.length);
    out.bytes(Uint8Array.from(key, (character) => character.charCodeAt(0)));
    const name = bytesOf(writer);
    out.varint(name.length);
    out.bytes(name);
    out.varint(timeMs);
    out.varint(counter);
    out.varint(keptMs);
  }
  return out.toBytes();
}

function decodeDormant(input: MessageReader): [string, Dormant][] {
  const dormant: [string, Dormant][] = [];
  for (let left = input.count(5); left > 0 && input.refused === undefined; left--) {
    const key = latin1(input.bytes(input.varint()));
    const writer = textOf(input.bytes(input.varint()));
    const timeMs = input.varint();
    dormant.push([key, { writer, timeMs, counter: input.varint(), keptMs: input.varint() }]);
  }
  return dormant;
}

function counted(count: number, body: ByteWriter): Uint8Array {
  const head = new ByteWriter(8);
  head.varint(count);
  return concatBytes([head.toBytes(), body.toBytes()]);
}

/** Writes frames. Each hash includes all earlier frames, because it begins with the previous hash. */
class Frames {
  readonly #hash = new Hash64();
  #low = 0;
  #high = 0;

  feed(bytes: Uint8Array): void {
    this.#hash.xxh3(bytes, 0, bytes.length, this.#low, this.#high);
    this.#low = this.#hash.low;
    this.#high = this.#hash.high;
  }

  frame(kind: number, body: Uint8Array): Uint8Array {
    const out = new Uint8Array(HEAD_BYTES + body.length + HASH_BYTES);
    out[0] = kind;
    const view = new DataView(out.buffer);
    view.setUint32(1, body.length, true);
    out.set(body, HEAD_BYTES);
    this.feed(out.subarray(0, HEAD_BYTES + body.length));
    view.setUint32(HEAD_BYTES + body.length, this.#low, true);
    view.setUint32(HEAD_BYTES + body.length + 4, this.#high, true);
    return out;
  }

  /** Feeds the next frame into the hash chain, and returns whether `hash` is the correct hash for it. */
  isNext(frame: Uint8Array, hash: Uint8Array): boolean {
    this.feed(frame);
    const view = new DataView(hash.buffer, hash.byteOffset);
    return view.getUint32(0, true) === this.#low && view.getUint32(4, true) === this.#high;
  }
}

function invalid(problem: string): HearsayError {
  return new HearsayError('ERR_SNAPSHOT_INVALID', `this snapshot cannot be restored: ${problem}`);
}
