// The files that each release has stored open whole.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { LAST_RELEASE, ROOT } from '../../scripts/release/build.ts';
import { readHandoff } from '../../scripts/release/stored-actors.ts';
import { readAgent } from '../../scripts/release/stored-agent.ts';
import { readMap } from '../../scripts/release/stored-map.ts';

const FOLDER = join(ROOT, 'test', 'released');
const RELEASES = readdirSync(FOLDER).filter((name) => /^[0-9a-f]{7,40}$/.test(name));
const expected = (file: string): unknown => JSON.parse(readFileSync(join(FOLDER, `${file}.expected.json`), 'utf8'));

it('all releases are recorded', () => {
  const earlier = '83dd618 2382bf0 8f92703 d7fbcc63 628c7aa1 a49107c7 98bc2e88 d50a9075 037b54c1 0ad7a0a4'.split(' ');
  expect(RELEASES).toEqual(expect.arrayContaining([...earlier, LAST_RELEASE]));
});

describe.each(RELEASES)('release %s', (commit) => {
  const pathOf = (file: string): string => join(FOLDER, commit, file);

  // Guarantee release-2
  it('its map snapshot opens whole', async () => {
    expect(await readMap(ROOT, pathOf('map.snapshot'))).toEqual(expected('map'));
  });

  // Guarantee release-2. test/interop/postgres/released.test.ts opens its tables.
  for (const kind of ['actors', 'alarms'].filter((one) => existsSync(pathOf(`${one}.handoff`)))) {
    it(`the handoff of its ${kind} opens whole`, async () => {
      expect(await readHandoff(ROOT, pathOf(`${kind}.handoff`), kind === 'alarms')).toEqual(expected(kind));
    });
  }

  if (existsSync(pathOf('agent'))) {
    // Guarantee release-2
    it('the files of its agent open whole', async () => {
      expect(await readAgent(ROOT, pathOf('agent'))).toEqual(expected(`${commit}/agent`));
    });
  }
});
