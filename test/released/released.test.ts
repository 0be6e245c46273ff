// The two promises to users of a release: their programs keep working, and their files open whole.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { ROOT } from '../../scripts/release/build.ts';
import { jsonFieldsOf } from '../../scripts/release/json-fields.ts';
import { namesOf } from '../../scripts/release/names.ts';
import { readHandoff } from '../../scripts/release/stored-actors.ts';
import { readAgent } from '../../scripts/release/stored-agent.ts';
import { readMap } from '../../scripts/release/stored-map.ts';
import { PublicTypes } from '../../scripts/release/types.ts';
import { createProgram } from '../../src/cli/program.ts';
import { compile } from '../house/compile.ts';

const FOLDER = join(ROOT, 'test', 'released');
const RELEASES = readdirSync(FOLDER).filter((name) => /^[0-9a-f]{7,40}$/.test(name));

let types: PublicTypes;
let names: ReadonlySet<string>;
let jsonFields: ReadonlySet<string>;
beforeAll(async () => {
  types = new PublicTypes(ROOT);
  const program = await createProgram(() => true);
  const help = (words) => {
    let text = '';
    const command = words.reduce((parent, word) => parent.commands.find((one) => one.name() === word), program);
    command.configureOutput({ writeOut: (part) => (text += part) }).outputHelp();
    return text;
  };
  names = new Set(await namesOf(ROOT, help));
});
beforeAll(async () => {
  jsonFields = new Set(await jsonFieldsOf(ROOT, [...names]));
});

it('all releases are recorded, and a name that does not exist is missed', () => {
  expect(RELEASES).toEqual(
    expect.arrayContaining('83dd618 2382bf0 8f92703 d7fbcc63 628c7aa1 a49107c7 98bc2e88 d50a9075 037b54c1'.split(' ')),
  );
  const stats = 'hearsay Cluster # stats ()';
  expect(
    [`${stats} engine inboxFull`, `${stats} engine absent`, 'hearsay Absent'].map((path) => types.has(path)),
  ).toEqual([true, false, false]);
});

// Guarantee release-1
it('programs that implement the interfaces of each release compile', () => {
  const programs = RELEASES.flatMap((commit) => {
    const file = join(FOLDER, commit, 'implementations.txt');
    return existsSync(file) ? [[`${commit}.mts`, readFileSync(file, 'utf8')]] : [];
  });
  const options = { module: 'nodenext', target: 'esnext', skipLibCheck: true };
  expect(compile('typescript', options, Object.fromEntries(programs))).toBe('');
});

describe.each(RELEASES)('release %s', (commit) => {
  const pathOf = (file: string): string => join(FOLDER, commit, file);
  const read = (file: string): string => readFileSync(pathOf(file), 'utf8');
  const linesOf = (file: string): string[] => read(file).trimEnd().split('\n');

  // Guarantee release-1
  it('every export, method, option, event, stats field and error code is still there', () => {
    expect(linesOf('types.txt').filter((path) => !types.has(path))).toEqual([]);
  });

  // Guarantee release-1
  it('every command, flag, setting, route, warning, metric and documented make target is still there', () => {
    expect(linesOf('names.txt').filter((name) => !names.has(name))).toEqual([]);
  });

  // Guarantee release-2
  it('its map snapshot opens whole', async () => {
    expect(await readMap(ROOT, pathOf('map.snapshot'))).toEqual(JSON.parse(read('map.expected.json')));
  });

  // Guarantee release-2. test/interop/postgres-released.test.ts opens its tables.
  for (const kind of ['actors', 'alarms'].filter((one) => existsSync(pathOf(`${one}.handoff`)))) {
    it(`the handoff of its ${kind} opens whole`, async () => {
      expect(await readHandoff(ROOT, pathOf(`${kind}.handoff`), kind === 'alarms')).toEqual(
        JSON.parse(read(`${kind}.expected.json`)),
      );
    });
  }

  if (existsSync(pathOf('agent'))) {
    // Guarantee release-1
    it('every JSON field of its commands is still there', () => {
      expect(linesOf('json.txt').filter((field) => !jsonFields.has(field))).toEqual([]);
    });

    // Guarantee release-2
    it('the files of its agent open whole', async () => {
      expect(await readAgent(ROOT, pathOf('agent'))).toEqual(JSON.parse(read('agent.expected.json')));
    });
  }
});
