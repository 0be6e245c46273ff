// @module-tag long
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { expect, test } from 'vitest';
import { threadCpuUs } from '../../src/cluster/runtime/engine-config.ts';

// A layer is stopped by this clock, so the work of other threads must not count against it.
test.runIf(process.platform === 'linux')('the CPU time of a thread leaves out that of the others', async () => {
  const before = threadCpuUs();
  const spin = 'const start = process.cpuUsage(); while (process.cpuUsage(start).user < 400_000);';
  await once(new Worker(spin, { eval: true, execArgv: [] }), 'exit');
  const afterWait = threadCpuUs();
  expect(afterWait - before).toBeLessThan(200_000);
  for (const start = process.cpuUsage(); process.cpuUsage(start).user < 100_000; );
  expect(threadCpuUs()).toBeGreaterThan(afterWait);
});
