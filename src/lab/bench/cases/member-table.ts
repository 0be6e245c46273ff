/**
 * Measures these operations of the member table:
 *
 * - merging a push/pull body of known members, the body of a first join, and a packet of updates
 * - choosing the next probe target
 * - encoding our own push/pull body
 * - looking up a name
 *
 * Members have names of 10 bytes and metadata of 24 bytes. Goal: merging 10,000 unchanged node states in at most 2 ms.
 */

import { HEADER, RECORD } from '../../../core/kernels/layout.ts';
import { bytesOf } from '../../../core/util/bytes.ts';
import { MESSAGE } from '../../../core/wire/constants.ts';
import type { BenchCase, BenchSuite, Subject } from '../harness.ts';
import { STATE_BYTES, TableSubject } from './filled-table.ts';

function sized(members: number): string {
  return members.toLocaleString('en-US');
}

/** A case with a table that knows all members. */
function knownCase(
  name: string,
  members: number,
  operations: number,
  work: (subject: TableSubject, out: Uint8Array) => number,
): BenchCase {
  return {
    name: `${name}, ${sized(members)} ${members === 1 ? 'member' : 'members'}`,
    operations,
    smoke: members <= 256,
    setup(backend): Subject {
      const subject = new TableSubject(backend, members);
      const out = new Uint8Array(members * STATE_BYTES);
      const last = new Float64Array(1);
      subject.start();
      subject.mergeAll();
      return {
        run: () => {
          last[0] = work(subject, out);
        },
        output: () => [...subject.arenas(), out, new Uint8Array(last.buffer)],
      };
    },
  };
}

function times(count: number, work: (subject: TableSubject) => number): (subject: TableSubject) => number {
  return (subject) => {
    let sum = 0;
    for (let i = 0; i < count; i++) sum += work(subject);
    return sum;
  };
}

/**
 * Makes a case whose `work` processes all members. For small tables the work is repeated, so that a run is long
 * compared with the clock's resolution.
 */
function perMember(name: string, members: number, work: (subject: TableSubject, out: Uint8Array) => number): BenchCase {
  const repeats = Math.ceil(1000 / members);
  return knownCase(name, members, members * repeats, (subject, out) => {
    let sum = 0;
    for (let i = 0; i < repeats; i++) sum += work(subject, out);
    return sum;
  });
}

/**
 * The case of a first join, which merges into an empty table. Each run first restores the empty table from a copy. That
 * copying is part of the measured time for both implementations.
 */
function emptyCase(members: number): BenchCase {
  return {
    name: `merge a first join, per node state of ${sized(members)}`,
    operations: members,
    smoke: members <= 256,
    setup(backend): Subject {
      const subject = new TableSubject(backend, members);
      const empty = subject.arenas().map((u8) => u8.slice());
      return {
        run: () => {
          subject.arenas().forEach((u8, i) => {
            u8.set(empty[i] as Uint8Array);
          });
          subject.start();
          subject.mergeAll();
        },
        output: () => subject.arenas(),
      };
    },
  };
}

/** The case of a gossip packet with ten updates: five members raise their incarnation, and five are suspected. */
function updateCase(members: number): BenchCase {
  return knownCase('merge a packet of 10 updates', members, 10, (subject) => {
    const { codec, table } = subject;
    let changes = 0;
    for (let packet = 0; packet < 10; packet++) {
      for (let i = 0; i < 10; i++) {
        const at = codec.recordsOffset + (1 + i) * RECORD.stride;
        const incarnation = (codec.u32[(at + RECORD.number) >>> 2] as number) + 1;
        codec.u32[(at + RECORD.number) >>> 2] = incarnation;
        // Alternate between a suspicion and its refutation, so that every suspicion changes the table.
        codec.u8[at + RECORD.kind] = i >= 5 && packet % 2 === 0 ? MESSAGE.suspect : MESSAGE.alive;
      }
      changes += table.merge(0, codec, 1, 10, 0);
    }
    return changes + (table.u32[HEADER.changeCount >>> 2] as number);
  });
}

export const memberTableSuite: BenchSuite = {
  name: 'member-table',
  cases: [
    ...[1, 16, 256, 10_000].map((members) =>
      perMember('merge unchanged, per node state', members, (subject) => subject.mergeAll()),
    ),
    ...[256, 10_000].map(emptyCase),
    updateCase(256),
    updateCase(10_000),
    ...[16, 10_000].map((members) =>
      knownCase(
        'next probe',
        members,
        100,
        times(100, ({ table }) => table.nextProbe(0, 1000)),
      ),
    ),
    ...[16, 10_000].map((members) =>
      perMember('encode the state, per member', members, ({ table }, out) => table.encodeState(out, 0)),
    ),
    knownCase(
      'look a name up',
      256,
      100,
      times(100, ({ names }) => names.lookup(NAME)),
    ),
  ],
};

const NAME = bytesOf('node-00077');
