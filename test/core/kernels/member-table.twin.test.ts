// Generated operations run on the twin and on C++ side by side. After each operation the three arenas must be
// equal byte for byte. HEARSAY_TWIN_OPS makes a run longer, HEARSAY_TWIN_SEED repeats one.
import { describe, expect, it } from 'vitest';
import { grownInternerArena } from '../../../src/core/kernels/arenas/interner.ts';
import { grownMemberTableArena } from '../../../src/core/kernels/arenas/member-table.ts';
import { stateHash } from '../../../src/core/kernels/arenas/state-hash.ts';
import { type Arena, FAST_PATH, MERGE_FLAG, NEED } from '../../../src/core/kernels/contract.ts';
import { CHANGE, HEADER, RECORD, ROW, TABLE } from '../../../src/core/kernels/layout.ts';
import { mixBits } from '../../../src/core/util/hash.ts';
import { Prng } from '../../../src/core/util/prng.ts';
import { ringPosition } from '../../../src/core/util/ring.ts';
import { EVIDENCE, EXT, MESSAGE, STATUS } from '../../../src/core/wire/constants.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { sweep } from '../../helpers/sweep.ts';
import { ENGINES, type RecordSpec, Rig, type RigOptions, writeRecords } from './member-table.fixtures.ts';

const OPERATIONS = Number(process.env['HEARSAY_TWIN_OPS'] ?? sweep(10_000, 100_000));
const SEED = Number(process.env['HEARSAY_TWIN_SEED'] ?? 1);
/** After this many operations a new pair of tables with other sizes is used. */
const EPISODE = 2500;

const IPS = ['10.0.0.1', '10.0.0.1', '10.0.0.1', '10.0.0.2', '::ffff:10.0.0.1', 'fe80::1'];
const OFFERS = ['', 'a', '', 'b', 'c'.repeat(300), '', 'd'.repeat(510)];
const METAS = ['', '', 'm', 'role=db', 'x'.repeat(100)];
const VERSIONS = [
  [1, 5, 2, 0, 0, 0],
  [1, 5, 2, 0, 0, 0],
  [1, 5, 2, 0, 0, 0],
  [1, 4, 2, 2, 5, 4],
  [],
  [1, 5],
  [0, 5, 2, 0, 0, 0],
  [1, 5, 2, 0, 0, 0, 9],
];
const KINDS = [
  MESSAGE.alive,
  MESSAGE.alive,
  MESSAGE.alive,
  MESSAGE.suspect,
  MESSAGE.dead,
  MESSAGE.pushPull,
  MESSAGE.pushPull,
  MESSAGE.ping,
];
const STATUSES = [0, 0, 1, 2, 3, 255];

/** Draws random operations. Both rigs get the same ones. */
class Log {
  #records = 0;
  readonly prng: Prng;
  nowMs = 0;
  fastMerged = 0;

  constructor(seed: number) {
    this.prng = new Prng(seed);
  }

  one<T>(from: readonly T[]): T {
    return from[this.prng.below(from.length)] as T;
  }

  chance(in1000: number): boolean {
    return this.prng.below(1000) < in1000;
  }

  name(): string {
    const n = this.prng.below(18);
    return n === 0 ? 'self' : n === 1 ? 'a-much-longer-name-than-the-others' : `n${n}`;
  }

  ext(): number {
    return this.chance(500) ? 0 : ((this.prng.below(5) << 8) | 1 | (this.prng.below(2) << 1)) >>> 0;
  }

  incarnation(): number {
    return this.chance(10) ? this.prng.next() : this.prng.below(12);
  }

  record(): RecordSpec {
    const name = this.name();
    return {
      kind: this.one(KINDS),
      name,
      incarnation: this.incarnation(),
      from: this.chance(300) ? name : this.name(),
      ip: this.one(IPS),
      port: this.one([7946, 7946, 7946, 0, 80]),
      meta: this.one(METAS),
      vsn: this.one(VERSIONS),
      status: this.one(STATUSES),
      ext: this.ext(),
      layers: this.one([0, 0, 3, 5, 0x80000000, 0x8003, 0x8003, 0x8003]),
      startedMs: this.one([0, 0, 0, 1_700_000_000_000, 1_700_000_000_001]),
      offers: OFFERS[this.#records++ % OFFERS.length],
      refused: this.chance(30),
    };
  }

  sizes(seed: number): RigOptions {
    return {
      rngSeed: seed,
      capacity: 2 + this.prng.below(12),
      internerCapacity: 2 + this.prng.below(16),
      profileCapacity: 2 + this.prng.below(16),
      nameHeapBytes: 16 * (2 + this.prng.below(20)),
      profileHeapBytes: 16 * (4 + this.prng.below(40)),
      outCapacity: 1 + this.prng.below(8),
      pickCapacity: 1 + this.prng.below(40),
      defaultPort: 7946,
      deadReclaimMs: this.one([0, 0, 40]),
      records: 12,
    };
  }
}

const arenasOf = (rig: Rig): readonly Arena[] => [rig.table.arena, rig.names.arena, rig.profiles.arena];
const ARENA_NAMES = ['table', 'names', 'profiles'];

function grow(rig: Rig, need: number, by: number): void {
  const { table, names, profiles } = rig;
  const bigger = (field: number): number => rig.word(field) + by;
  if (need === NEED.rows)
    table.setArena(
      grownMemberTableArena(table.arena, { capacity: table.capacity + by, pickCapacity: bigger(TABLE.pickCapacity) }),
    );
  if (need === NEED.out) table.setArena(grownMemberTableArena(table.arena, { outCapacity: bigger(TABLE.outCapacity) }));
  if (need === NEED.names) {
    names.setArena(
      grownInternerArena(names.arena, { capacity: names.capacity + by, heapBytes: 32 * (names.capacity + by) + 512 }),
    );
    table.setArena(grownMemberTableArena(table.arena, { nameCapacity: names.capacity }));
  }
  if (need === NEED.profiles) {
    profiles.setArena(
      grownInternerArena(profiles.arena, {
        capacity: profiles.capacity + by,
        heapBytes: 160 * (profiles.capacity + by) + 512,
      }),
    );
  }
}

/** A datagram that is usual more often than not. The engine watches some rows, and reads the journal at times. */
function drawAbsorb(log: Log, lead: Rig) {
  const { prng, nowMs } = log;
  const records = Array.from({ length: 1 + prng.below(3) }, (): RecordSpec => {
    if (log.chance(50)) return log.record();
    const usual = { ...log.record(), ip: '10.0.0.1', port: 7946, vsn: VERSIONS[0], incarnation: 8 + prng.below(12) };
    return log.chance(500)
      ? { ...usual, kind: MESSAGE.alive, ext: EXT.present | EXT.fast }
      : { ...usual, kind: MESSAGE.dead, ext: log.one([0, EVIDENCE.confirmed, EVIDENCE.confirmed | EVIDENCE.crashed]) };
  });
  writeRecords(lead.codec, records);
  const from = { ip: Uint8Array.of(10, 0, 0, 1), port: log.one([7946, 7946, 7946, 80]) };
  const words = [TABLE.leader, TABLE.successor, TABLE.predecessor].map((field) => [
    field,
    prng.below(lead.table.capacity + 1),
  ]);
  words.push(
    [TABLE.fastPath, log.chance(800) ? FAST_PATH.all : log.one([0, 2, 4, 7, 10])],
    [TABLE.unread, log.one([0, 0, 5, 126])],
  );
  return {
    title: `absorb ${JSON.stringify([records, words])}`,
    run: (rig) => {
      for (const [field, value] of words) rig.setWord(field, value);
      const before = rig.word(TABLE.unread);
      const isDone = rig.table.absorb(nowMs, lead.codec, 0, records.length, from);
      if (rig === lead) log.fastMerged += rig.word(TABLE.unread) - before;
      return isDone;
    },
  };
}

/** Draws one operation. `run` executes it on a rig and returns the kernel's answer. */
function draw(log: Log, lead: Rig): { readonly title: string; run(rig: Rig): unknown } {
  const { prng, nowMs } = log;
  const slot = prng.below(lead.table.capacity + 2) - 1;
  if (log.chance(200)) return drawAbsorb(log, lead);
  const dice = prng.below(100);
  if (dice < 45) {
    const records = Array.from({ length: 1 + prng.below(8) }, () => log.record());
    const flags = log.chance(30) ? MERGE_FLAG.bootstrap : 0;
    if (flags !== 0)
      records.splice(0, records.length, {
        ...log.record(),
        kind: MESSAGE.alive,
        name: 'self',
        ip: '10.0.0.1',
        refused: false,
      });
    writeRecords(lead.codec, records);
    // Now and then a field that no codec would write.
    if (log.chance(20)) {
      const at = lead.codec.recordsOffset + prng.below(records.length) * RECORD.stride;
      lead.codec.u32[(at + 4 * (2 + prng.below(10))) >>> 2] = log.chance(500) ? prng.next() : prng.below(700);
    }
    return {
      title: `merge ${JSON.stringify(records)} flags ${flags}`,
      run: (rig) => rig.table.merge(nowMs, lead.codec, 0, records.length, flags),
    };
  }
  if (dice < 58) {
    const kind = log.one([MESSAGE.suspect, MESSAGE.dead, MESSAGE.dead, MESSAGE.alive]);
    const known = slot >= 0 && slot < lead.table.capacity ? lead.rowAt(slot).incarnation : 0;
    const incarnation = log.chance(700) ? known : log.incarnation();
    return {
      title: `accuse ${slot} ${kind} ${incarnation}`,
      run: (rig) => rig.table.accuse(nowMs, slot, kind, incarnation),
    };
  }
  if (dice < 74) {
    const afterMs = prng.below(60);
    return { title: `nextProbe ${afterMs}`, run: (rig) => rig.table.nextProbe(nowMs, afterMs) };
  }
  if (dice < 86) {
    const [count, mask, deadForMs] = [prng.below(9), prng.below(32), prng.below(60)];
    return {
      title: `sample ${count} ${mask} ${deadForMs} ${slot}`,
      run: (rig) => rig.table.sample(nowMs, count, mask, deadForMs, slot),
    };
  }
  const ext = log.ext();
  if (dice < 88) return { title: `setOwnExt ${ext}`, run: (rig) => rig.table.setOwnExt(ext) };
  if (dice < 93) return { title: `noteExt ${slot} ${ext}`, run: (rig) => rig.table.noteExt(slot, ext) };
  // The engine does this when it receives something from a member.
  if (dice < 95) return { title: `hear ${slot}`, run: (rig) => rig.hear(slot) };
  if (dice < 98) {
    const [length, at] = [log.one([0, 300, 4000]), prng.below(20)];
    const [first, count] = [log.one([0, 0, prng.below(20)]), log.one([40, prng.below(20)])];
    return {
      title: `encodeState and copyRows ${length} ${at} ${first} ${count}`,
      run: (rig) => {
        const out = new Uint8Array(length);
        const words = new Int32Array(length / 4).fill(-1);
        const slots = Int32Array.of(first, 0, count).filter((slot) => slot < rig.table.capacity);
        const end = rig.table.copyRows(3, slots, words, at);
        const copies = [end, ...words.subarray(0, Math.max(0, end))];
        return [rig.table.encodeState(out, at, first, count), Buffer.from(out).toString('base64'), copies.join()];
      },
    };
  }
  if (dice < 99) {
    const value = log.chance(200) ? 1 : 0;
    return { title: `leaving ${value}`, run: (rig) => rig.setWord(TABLE.leaving, value) };
  }
  const [need, by] = [1 + prng.below(4), 1 + prng.below(6)];
  return { title: `grow ${need} by ${by}`, run: (rig) => (rig.table.capacity < 40 ? grow(rig, need, by) : undefined) };
}

/** Checks what must hold after every operation. Returns what does not. */
function brokenInvariant(rig: Rig): string | undefined {
  const counts = [TABLE.aliveCount, TABLE.suspectCount, TABLE.deadCount, TABLE.leftCount].map((field) =>
    rig.word(field),
  );
  if (counts.reduce((sum, count) => sum + count, 0) !== rig.live) return `counts ${counts} of ${rig.live} members`;
  if (rig.names.u32[HEADER.live >>> 2] !== rig.live) return 'a name without a member';
  if ((rig.word(HEADER.seq) & 1) !== 0) return 'the sequence is odd';
  const { u8, u32, rowsOffset } = rig.table;
  const order = rig.order();
  const digests = new Uint32Array(4);
  for (const at of Array.from(order, (slot) => rowsOffset + slot * ROW.stride)) {
    if (u8[at + ROW.status] > STATUS.suspect) continue;
    const position = ringPosition(rig.names.bytes(u32[(at + ROW.nameId) >>> 2]));
    digests[0] += position;
    const state = stateHash(position, u32[(at + ROW.incarnation) >>> 2], u32[(at + ROW.ext) >>> 2]);
    digests[1] += state;
    // Released members compute these two from their rows.
    digests[2] += mixBits(position ^ 0x9e3779b9);
    digests[3] += mixBits(state ^ 0x9e3779b9);
  }
  const kept = [TABLE.nameDigest, TABLE.stateDigest, TABLE.secondNameDigest, TABLE.secondStateDigest];
  if (kept.some((field, i) => digests[i] !== rig.word(field))) return 'digests';
  for (const slot of order) {
    const at = rowsOffset + slot * ROW.stride;
    if (rig.table.slotOf(u32[(at + ROW.nameId) >>> 2] as number) !== slot) return `name of slot ${slot}`;
    const isSuspicion = ((u8[at + ROW.flags] as number) & 1) !== 0;
    if (isSuspicion !== (u8[at + ROW.status] === 1)) return `suspicion of slot ${slot}`;
  }
  // While we live: a leave is stored at the incarnation it was announced with, and the counter is not used
  // any more.
  const self = rowsOffset + (rig.word(TABLE.selfSlot) - 1) * ROW.stride;
  if (rig.word(TABLE.selfSlot) !== 0 && u8[self + ROW.status] === 0) {
    if (u32[(self + ROW.incarnation) >>> 2] !== rig.word(TABLE.incarnation)) return 'own incarnation';
  }
  return undefined;
}

function differing(a: Rig, b: Rig): string | undefined {
  const [left, right] = [arenasOf(a), arenasOf(b)];
  for (let i = 0; i < left.length; i++) {
    const [x, y] = [new Uint8Array(left[i] as ArrayBuffer), new Uint8Array(right[i] as ArrayBuffer)];
    if (Buffer.compare(x, y) !== 0) return `${ARENA_NAMES[i]} at byte ${x.findIndex((byte, at) => byte !== y[at])}`;
  }
  return undefined;
}

function runEpisodes(
  rigsOf: (options: RigOptions) => readonly Rig[],
  operations: number,
): { changes: Set<number>; needs: Set<number> } {
  const log = new Log(SEED);
  const seen = { changes: new Set<number>(), needs: new Set<number>() };
  let rigs: readonly Rig[] = [];
  const titles: string[] = [];
  for (let step = 0; step < operations; step++) {
    if (step % EPISODE === 0) rigs = rigsOf(log.sizes(step));
    const lead = rigs[0] as Rig;
    if (log.chance(300)) log.nowMs += log.prng.below(30);
    const operation = draw(log, lead);
    titles.push(operation.title);
    if (titles.length > 3) titles.shift();
    const answers = rigs.map((rig) => JSON.stringify(operation.run(rig)));
    const others = rigs.slice(1);
    const problem =
      answers.find((answer) => answer !== answers[0]) ??
      others.map((rig) => differing(lead, rig)).find((difference) => difference !== undefined) ??
      brokenInvariant(lead);
    if (problem !== undefined) {
      expect.fail(
        `seed ${SEED}, step ${step}: ${problem}; answers ${answers.join(' | ')}; last operations:\n${titles.join('\n')}`,
      );
    }
    for (let i = 0; i < lead.word(TABLE.outCount); i++)
      seen.changes.add(lead.table.u8[lead.table.outOffset + i * CHANGE.stride] as number);
    const need = lead.word(TABLE.need);
    seen.needs.add(need);
    if (need !== NEED.none && need !== NEED.engine && log.chance(60) && lead.table.capacity < 40)
      for (const rig of rigs) grow(rig, need, 4);
  }
  expect(log.fastMerged).toBeGreaterThan(operations / 500);
  return seen;
}

if (ENGINES.length > 1) {
  describe('member table: native matches the twin', () => {
    it(`both member tables leave the same bytes after each of ${OPERATIONS} operations`, {
      ...LONG_SWEEP,
      timeout: 3_600_000 + OPERATIONS,
    }, () => {
      const seen = runEpisodes((options) => ENGINES.map((engine) => new Rig(engine, options)), OPERATIONS);
      // A log without refutations, or without a full name heap, would prove little.
      expect([...seen.changes].sort()).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
      expect([...seen.needs].sort()).toEqual([0, 1, 2, 3, 4, NEED.engine]);
    });
  });
}

describe('member table: invariants of the twin', () => {
  it('the member table is consistent after each of 20,000 operations', LONG, () => {
    const [twin] = ENGINES;
    if (!twin) throw new Error('there is always a twin');
    const seen = runEpisodes((options) => [new Rig(twin, options)], 20_000);
    expect(seen.changes.size).toBe(8);
  });
});
