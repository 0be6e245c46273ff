// Runs the command of one check.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import type { Check } from './schedule.ts';

export interface Result {
  readonly outcome: 'passed' | 'FAILED' | 'TIMED OUT';
  readonly wallSeconds: number;
  /** Of the processes whose parents waited for them. */
  readonly cpuSeconds: number;
}

/** Writes the output to the file `log`. */
export async function execute(check: Check, log: string, interrupt?: AbortSignal): Promise<Result> {
  const beganMs = performance.now();
  const file = openSync(log, 'w');
  const script = `trap 'times >&3' EXIT; (${check.command}) 3>&-`;
  // Not detached: Linux shares the CPU equally among terminal sessions, whatever the priorities within them.
  const child = spawn('nice', ['-n', check.load === 'computes' ? '19' : '0', 'bash', '-ec', script], {
    stdio: ['ignore', file, file, 'pipe'],
  });
  closeSync(file);
  let times = '';
  child.stdio[3]?.on('data', (chunk) => (times += chunk));
  const kill = (): void => killTree(child.pid as number);
  let failure: Result['outcome'] = 'FAILED';
  const timer = setTimeout(() => {
    failure = 'TIMED OUT';
    kill();
  }, check.timeoutMinutes * 60_000);
  interrupt?.addEventListener('abort', kill);
  const [code] = await once(child, 'close');
  interrupt?.removeEventListener('abort', kill);
  clearTimeout(timer);
  const parts = [...times.replaceAll(',', '.').matchAll(/(\d+)m([\d.]+)s/g)];
  return {
    outcome: code === 0 ? 'passed' : failure,
    wallSeconds: (performance.now() - beganMs) / 1000,
    cpuSeconds: parts.reduce((sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds), 0),
  };
}

function killTree(root: number): void {
  const processes = [...execFileSync('ps', ['-A', '-o', 'pid,ppid'], { encoding: 'utf8' }).matchAll(/(\d+) +(\d+)/g)];
  const tree = [root];
  for (const member of tree) {
    for (const [, pid, parent] of processes) if (Number(parent) === member) tree.push(Number(pid));
    try {
      process.kill(member, 'SIGKILL');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }
}
