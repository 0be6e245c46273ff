// Records a released commit in test/released/: `make record-release COMMIT=...`. It builds the commit, lists
// its public names, and lets it write a file of each stored format and read it again.
import { deepStrictEqual } from 'node:assert';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildCommit, ROOT } from './build.ts';
import { implementationsOf } from './implementations.ts';
import { jsonFieldsOf } from './json-fields.ts';
import { namesOf, promised } from './names.ts';
import { readHandoff, readTables, writeHandoff, writeTables } from './stored-actors.ts';
import { readAgent, writeAgent, writeMembers } from './stored-agent.ts';
import { readMap, writeMap } from './stored-map.ts';
import { PublicTypes } from './types.ts';

const commit = process.argv[2] ?? '';
const build = /^[0-9a-f]{7,40}$/.test(commit) ? buildCommit(commit) : undefined;
if (build === undefined) {
  console.error(`COMMIT: expected the hash of a commit in this history, got ${JSON.stringify(commit)}`);
  process.exit(2);
}

const folder = join(ROOT, 'test', 'released', commit);
rmSync(folder, { recursive: true, force: true });
mkdirSync(folder, { recursive: true });
const write = (file: string, text: string): void => writeFileSync(join(folder, file), `${text}\n`);

const names = await namesOf(build);
write('names.txt', promised(build, names).join('\n'));
write('json.txt', (await jsonFieldsOf(build, names)).join('\n'));
write('types.txt', new PublicTypes(build).list().join('\n'));
write('implementations.txt', implementationsOf(build));
writeMap(build, join(folder, 'map.snapshot'));
write('map.expected.json', JSON.stringify(await readMap(build, join(folder, 'map.snapshot')), undefined, 1));
if (names.includes('command hearsay agent')) {
  await writeAgent(build, join(folder, 'agent'));
  write('agent.expected.json', JSON.stringify(await readAgent(build, join(folder, 'agent')), undefined, 1));
}
// Agents keep their members since the release that also added the reports.
if (existsSync(join(folder, 'agent', 'reports.json'))) await writeMembers(build, join(folder, 'members.json'));
for (const [kind, name] of [
  ['actors', 'entry hearsay/actors'],
  ['alarms', 'warning HEARSAY_ALARM_FAILED'],
] as const) {
  if (!names.includes(name)) continue;
  const hasAlarms = kind === 'alarms';
  const [handoff, tables] = [join(folder, `${kind}.handoff`), join(folder, `${kind}.sql`)];
  // `make record-release` installs `pg` there.
  const packages = join(ROOT, 'out', 'interop', 'postgres');
  await writeHandoff(build, handoff, hasAlarms);
  await writeTables(build, tables, packages, hasAlarms);
  const states = await readHandoff(build, handoff, hasAlarms);
  deepStrictEqual(await readTables(build, tables, packages, hasAlarms), states);
  write(`${kind}.expected.json`, JSON.stringify(states, undefined, 1));
}
console.log(`recorded test/released/${commit}`);
