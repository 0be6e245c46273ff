import { openSync, readSync } from 'node:fs';

const text = new Uint8Array(24);
/**
 * The file descriptor of this thread's scheduler statistics in /proc; null if they cannot be opened. Node closes the
 * descriptor when the thread ends.
 */
let file: number | null | undefined;

/**
 * CPU time of this thread, µs. Outside Linux and before Node 22.19 it is that of the process, which
 * includes the program's thread and V8's compiler.
 */
export function threadCpuUs(): number {
  const { threadCpuUsage } = process as { threadCpuUsage?: () => NodeJS.CpuUsage };
  if (!threadCpuUsage && file === undefined) file = openStatistics();
  if (typeof file === 'number') {
    const length = readSync(file, text, 0, text.length, 0);
    return Number.parseInt(String.fromCharCode(...text.subarray(0, length)), 10) / 1000;
  }
  const { user, system } = (threadCpuUsage ?? process.cpuUsage).call(process);
  return user + system;
}

function openStatistics(): number | null {
  try {
    return openSync('/proc/thread-self/schedstat', 'r');
  } catch {
    return null;
  }
}
