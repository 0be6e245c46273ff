// How long the programs of a small cluster take to hear of a crash and of a silent failure.
import { setTimeout as pause } from 'node:timers/promises';
import { median } from '../statistics.ts';
import { Contender } from './contender.ts';
import { buildProgram } from './measure.ts';

const MEMBERS = 5;
/** Heartbeats and watch connections have begun after this time. */
const SETTLE_MS = 3000;
const FAILURES = { 'a crash (`SIGKILL`)': 'SIGKILL', 'a silent failure (`SIGSTOP`)': 'SIGSTOP' } as const;

async function detectionMs(program: string, signal: NodeJS.Signals): Promise<number> {
  const start = (i: number): Contender => new Contender([process.execPath, program, `m${i}`]);
  const victim = start(0);
  const others = Array.from({ length: MEMBERS - 1 }, (_, i) => start(i + 1));
  try {
    const [seed] = await Promise.all([victim, ...others].map((member) => member.ask()));
    for (const member of others) await member.ask(`meet 127.0.0.1:${seed}`);
    const heard = Promise.all(others.map((member) => member.ask('dead')));
    // The failure comes at a random moment between two heartbeats.
    await pause(SETTLE_MS + 1000 * Math.random());
    const fromMs = performance.now();
    victim.signal(signal);
    if ((await heard).some((count) => count !== MEMBERS - 1)) throw new Error('a cluster was not whole');
    return performance.now() - fromMs;
  } finally {
    victim.signal('SIGKILL');
    await Promise.all(others.map((member) => member.end()));
  }
}

/** Returns the table as Markdown. */
export async function measureFailures(rounds: number): Promise<string> {
  const program = buildProgram('idle-member');
  const rows = Object.entries(FAILURES).map(([name, signal]) => ({ name, signal, times: [] as number[] }));
  for (let round = 0; round < rounds; round++)
    for (const { signal, times } of rows) times.push(await detectionMs(program, signal));
  return [
    `| one of five processes fails | until all others have \`dead\`, ms: median / worst of ${rounds} |`,
    '|---|---:|',
    ...rows.map(({ name, times }) => `| ${name} | ${median(times).toFixed(0)} / ${Math.max(...times).toFixed(0)} |`),
  ].join('\n');
}
