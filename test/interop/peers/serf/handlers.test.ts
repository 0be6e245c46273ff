import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { AgentProcess } from '../../agent/agent-process.ts';
import { bench, unique, until } from '../../helpers/harness.ts';
import { SerfAgent } from './agent.ts';

const { cleanup } = bench();

test('a script gets the same from hearsay as from Serf when members join and fail', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-serf-'));
  cleanup.add(() => rmSync(folder, { recursive: true }));
  /** The script writes down everything that it receives, except the data of the agent itself. */
  const handler = (by: string): string =>
    `member-join,member-failed=(env | grep ^SERF_ | grep -v -e SELF -e TAG; cat) >> ${folder}/${by}`;
  const told = (by: string): string => {
    try {
      return readFileSync(join(folder, by), 'utf8');
    } catch {
      return '';
    }
  };
  const serf = await SerfAgent.start({ name: unique('serf'), extraArgs: [`-event-handler=${handler('serf')}`] });
  cleanup.add(() => serf.kill());
  const pool = ['--serf-pool', '--bind', '127.0.0.1:0', '--http', 'off', '--join', serf.address];
  const agent = await AgentProcess.start(unique('ours'), ...pool, '--handler', handler('hearsay'));
  cleanup.add(() => agent.stop());

  const name = unique('third');
  const third = await SerfAgent.start({ name, tags: { role: 'db' }, join: [serf.address] });
  /** Members that change at the same time come in one call, one line each. */
  const line = (event: string): RegExp =>
    new RegExp(`SERF_EVENT=${event}\\n(?:(?!SERF_EVENT).*\\n)*${name}\\t127\\.0\\.0\\.1\\tdb\\trole=db\\n`);
  const bothHear = (event: string) => async () => ['serf', 'hearsay'].every((by) => line(event).test(told(by)));
  await until('both scripts hear that it joined', 15_000, bothHear('member-join'));
  await third.kill();
  await until('both scripts hear that it failed', 40_000, bothHear('member-failed'));
});
