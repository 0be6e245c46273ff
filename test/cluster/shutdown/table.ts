// Whole programs on sockets, and what their clients and peers must observe when they end. `make interop ARGS=shutdown`
// adds the rows of frameworks.ts, and runs all on each version of Node. Deadlines are tested in test/lab/sim/shutdown.test.ts.
import { test } from 'vitest';
import { CONNECTION_ROWS } from './connections.ts';
import { HOST_ROWS } from './hosts.ts';
import { JOB_ROWS } from './jobs.ts';
import { type Row, Scene } from './scene.ts';
import { SIGNAL_ROWS } from './signals.ts';
import { STREAM_ROWS } from './streams.ts';
import { WORK_ROWS } from './work.ts';

export const ROWS = [...JOB_ROWS, ...STREAM_ROWS, ...CONNECTION_ROWS, ...WORK_ROWS, ...SIGNAL_ROWS, ...HOST_ROWS];

/** `packages` is the folder from which the programs load theirs. */
export function testRows(rows: readonly Row[], node: string, packages: string): void {
  for (const row of rows)
    test.concurrent(row.name, { timeout: 120_000 }, async ({ expect, onTestFinished }) => {
      const scene = new Scene(packages);
      onTestFinished(() => scene.end());
      await scene.start(row, node);
      const observed = await row.observe(scene);
      expect(observed, scene.program.output).toEqual(row.expected);
    });
}
