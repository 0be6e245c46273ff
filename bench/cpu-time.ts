import { readFileSync } from 'node:fs';

/** The unit of CPU times in /proc, us. */
const TICK_US = 10_000;

/** User and system time of all threads of these processes. */
export function cpuUsOf(pids: readonly number[]): number {
  const ticks = pids.flatMap(
    (pid) => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ').slice(11, 13) ?? [],
  );
  return TICK_US * ticks.reduce((sum, count) => sum + Number(count), 0);
}

/** User and system time of this process's children that have ended. */
export function endedChildrenUs(): number {
  const ticks = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ').slice(13, 15) ?? [];
  return TICK_US * ticks.reduce((sum, count) => sum + Number(count), 0);
}
