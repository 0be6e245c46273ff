// @module-tag long
// Checks the tables of docs/limits.md and docs/internals/limits.md: each number stands beside the name of a constant
// and equals its value.
import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { DNS_LIMITS } from '../../src/agent/dns/limits.ts';
import { JsPacketCodec } from '../../src/core/kernels/js/packet-codec.ts';
import { lan } from '../../src/core/protocol/base/config.ts';
import { MESSAGE, REJECT } from '../../src/core/wire/constants.ts';
import { isStreamType } from '../../src/core/wire/stream-body.ts';
import { STREAM_LIMITS } from '../../src/core/wire/stream-limits.ts';
import { MESSAGE_BYTES_MAX as BROADCAST_BYTES } from '../../src/features/layers/broadcast/part.ts';
import { OWN_LAYERS } from '../../src/features/layers/index.ts';
import { zones } from '../../src/features/layers/zones/index.ts';
import { createCodec, indexed } from '../core/kernels/packet-codec.fixtures.ts';
import { readText } from '../helpers/files.ts';

/** Tables of limits. The page names each of their numbers, as `table.field`. */
const TABLES: Readonly<Record<string, object>> = {
  DNS_LIMITS,
  STREAM_LIMITS,
  ...Object.fromEntries([...OWN_LAYERS, { kind: zones }].map(({ kind }) => [kind.name, kind.limits])),
};
/** What the page names and no module exports under that name. */
const ALIASES: Readonly<Record<string, object>> = {
  ...TABLES,
  DEFAULTS: lan({ name: 'a', address: { ip: new Uint8Array(4), port: 1 } }),
  broadcast: { ...TABLES['broadcast'], MESSAGE_BYTES_MAX: BROADCAST_BYTES },
};
/** The module that the page means, for names that several modules export. */
const MODULES: Readonly<Record<string, string>> = {
  ENTRIES_MAX: 'core/protocol/packets/update-queue.ts',
  HEADER_BYTES: 'agent/http/limits.ts',
  MAPS_MAX: 'features/maps/replication/peers/map-directory.ts',
  MESSAGE_BYTES_MAX: 'features/maps/reconcile/codec.ts',
  UPDATE_BYTES_MAX: 'features/layers/leaves/update-log.ts',
  WANTED_MAX: 'features/layers/leaves/attached-leaves.ts',
};
/** Limits that can never be reached, because another limit is reached first. The page leaves them out. */
const UNNAMED = ['STREAM_LIMITS.nodes', 'STREAM_LIMITS.compressedBytes', 'STREAM_LIMITS.statesBytes'];

const UNITS: Readonly<Record<string, number>> = { KiB: 1024, MiB: 1024 * 1024, s: 1000 };
const BOUND = /(\d[\d,]*(?:\.\d+)?) ?(KiB|MiB|s\b)?[^\d|;(]*\(`([A-Za-z_.]+)`\)/g;

interface Row {
  readonly section: string;
  readonly cells: readonly string[];
}

function rowsOf(page: string): Row[] {
  return page.split(/^## /m).flatMap((part) => {
    const lines = part.split('\n').filter((line) => line.startsWith('|'));
    const section = part.slice(0, part.indexOf('\n'));
    return lines.slice(2).map((line) => ({
      section,
      cells: line
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim()),
    }));
  });
}

/** Says what is wrong with the numbers of a row. */
function complaintsAbout({ cells }: Row, constants: Readonly<Record<string, number>>): string[] {
  const complaints: string[] = [];
  for (const cell of cells) {
    for (const [text, number = '', unit = '', name = ''] of cell.matchAll(BOUND)) {
      const value = Number(number.replaceAll(',', '')) * (UNITS[unit] ?? 1);
      if (constants[name] !== value) complaints.push(`${text}: in the code it is ${constants[name]}`);
    }
    // "1 ack" is a fact of the protocol. Any other number needs the name of its constant.
    const rest = cell.replace(BOUND, '').match(/(?<!\w)\d[\d,.]*/g) ?? [];
    for (const number of rest) if (number !== '1') complaints.push(`${cells[0]}: ${number} has no constant beside it`);
  }
  return complaints;
}

/** The measurements of `make rig NAME=attack` are left out, because they are no limits. */
const page = ['docs/limits.md', 'docs/internals/limits.md']
  .map((path) => readText(path))
  .join('\n')
  // The page for users has the names in comments.
  .replace(/<!--([\w.]+)-->/g, ' (`$1`)')
  .replace(/<!-- attack:start -->.*<!-- attack:end -->/s, '');
const rows = rowsOf(page);

const src = new URL('../../src/', import.meta.url);
const sources = readdirSync(src, { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.ts'))
  .map((path) => ({ path, text: readFileSync(new URL(path, src), 'utf8') }));

async function exported(name: string): Promise<unknown> {
  const declaration = new RegExp(`^export const ${name}\\b`, 'm');
  const paths = MODULES[name]
    ? [MODULES[name]]
    : sources.filter(({ text }) => declaration.test(text)).map(({ path }) => path);
  expect(paths, `the modules that export ${name}`).toHaveLength(1);
  return (await import(new URL(paths[0] as string, src).href))[name];
}

/** The values of all constants that the page names, each as `NAME` or `NAME.field`. */
async function namedConstants(): Promise<Record<string, number>> {
  const constants: Record<string, number> = {};
  for (const [, , , name = ''] of page.matchAll(BOUND)) {
    const [head = '', field] = name.split('.');
    const value = ALIASES[head] ?? (await exported(head));
    constants[name] = (field ? (value as Record<string, number>)[field] : value) as number;
  }
  return constants;
}

describe('docs/limits.md', () => {
  it('docs/limits.md has the numbers of the code', async () => {
    const constants = await namedConstants();
    expect(rows.length).toBeGreaterThan(5);
    expect(rows.flatMap((row) => complaintsAbout(row, constants))).toEqual([]);
  });

  it('docs/limits.md names every limit of the tables', () => {
    const names = Object.entries(TABLES).flatMap(([table, limits]) =>
      Object.entries(limits).flatMap(([field, value]) => (typeof value === 'number' ? `${table}.${field}` : [])),
    );
    const missing = names.filter((name) => !page.includes(`\`${name}\``) && !UNNAMED.includes(name));
    expect(missing).toEqual([]);
  });

  it('docs/limits.md has a row for every message on streams', () => {
    const named = rows.filter(({ section }) => section === 'Streams').map(({ cells }) => cells[0] ?? '');
    const types = Object.entries(MESSAGE).filter(([, type]) => isStreamType(type, true));
    const missing = types.filter(([name]) => !named.some((cell) => cell.includes(`\`${name}\``)));
    expect(missing).toEqual([]);
  });

  it('docs/limits.md has a row for every message in packets', () => {
    const named = rows.filter(({ section }) => section === 'Datagrams').map(({ cells }) => cells[0] ?? '');
    const codec = createCodec((arena) => new JsPacketCodec(arena));
    const types = Object.entries(MESSAGE).filter(
      ([, type]) => indexed(codec, Uint8Array.of(type, 0x80)).codes[0] !== REJECT.unknownType,
    );
    expect(types.length).toBeGreaterThan(10);
    const missing = types.filter(([name]) => !named.some((cell) => cell.includes(`\`${name}\``)));
    expect(missing).toEqual([]);
  });
});

describe('the check of docs/limits.md', () => {
  const row = (cell: string): Row => ({ section: 'x', cells: ['row', cell] });
  it('the check of docs/limits.md finds a wrong number, an unknown name, and a number without a name', () => {
    expect(complaintsAbout(row('64 KiB at a time (`A`), 3 of them (`B.c`)'), { A: 65536, 'B.c': 3 })).toEqual([]);
    expect(complaintsAbout(row('65 KiB at a time (`A`)'), { A: 65536 })).toHaveLength(1);
    expect(complaintsAbout(row('64 KiB at a time (`B`)'), { A: 65536 })).toHaveLength(1);
    expect(complaintsAbout(row('12 streams'), {})).toEqual(['row: 12 has no constant beside it']);
  });
});
