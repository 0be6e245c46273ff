// Records a released commit in test/released/: `make rig NAME=record-release ARGS=...`. It builds the commit, and lets it
// write a file of each stored format and read it again.
import { deepStrictEqual } from 'node:assert';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildCommit, ROOT } from './build.ts';
import { readHandoff, readTables, writeHandoff, writeTables } from './stored-actors.ts';
import { readAgent, writeAgent, writeMembers } from './stored-agent.ts';
import { readMap, writeMap } from './stored-map.ts';

const commit = process.argv[2] ?? '';
const build = /^[0-9a-f]{7,40}$/.test(commit) ? buildCommit(commit) : undefined;
if (build === undefined) {
  console.error(`ARGS: expected the hash of a commit in this history, got ${JSON.stringify(commit)}`);
  process.exit(2);
}

const folder = join(ROOT, 'test', 'released', commit);
rmSync(folder, { recursive: true, force: true });
mkdirSync(folder, { recursive: true });
const expected = (kind: string): unknown =>
  JSON.parse(readFileSync(join(folder, '..', `${kind}.expected.json`), 'utf8'));

writeMap(build, join(folder, 'map.snapshot'));
deepStrictEqual(await readMap(build, join(folder, 'map.snapshot')), expected('map'));
await writeAgent(build, join(folder, 'agent'));
const agent = await readAgent(build, join(folder, 'agent'));
writeFileSync(join(folder, 'agent.expected.json'), `${JSON.stringify(agent, undefined, 1)}\n`);
await writeMembers(build, join(folder, 'members.json'));
for (const kind of ['actors', 'alarms']) {
  const hasAlarms = kind === 'alarms';
  const [handoff, tables] = [join(folder, `${kind}.handoff`), join(folder, `${kind}.sql`)];
  // `make rig NAME=record-release` installs `pg` there.
  const packages = join(ROOT, 'out', 'interop', 'postgres');
  await writeHandoff(build, handoff, hasAlarms);
  await writeTables(build, tables, packages, hasAlarms);
  deepStrictEqual(await readHandoff(build, handoff, hasAlarms), expected(kind));
  deepStrictEqual(await readTables(build, tables, packages, hasAlarms), expected(kind));
}
console.log(`recorded test/released/${commit}`);
