import { readdirSync } from 'node:fs';
import { constants, setPriority } from 'node:os';

/** So many nodes need every core during a failure, which is also when V8's compiler threads are busiest. */
const NODES_MIN = 5000;

/** Gives V8's threads the lowest priority for a large load test. Call it before the test's own threads start. */
export function demoteBackgroundThreads(nodes: number): void {
  if (nodes < NODES_MIN) return;
  try {
    for (const id of readdirSync('/proc/self/task').map(Number))
      if (id !== process.pid) setPriority(id, constants.priority.PRIORITY_LOW);
  } catch {
    // Only Linux has a priority per thread. Elsewhere the test merely runs slower.
  }
}
