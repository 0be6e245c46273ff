import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, onTestFinished } from 'vitest';

function temporaryFolder(when: (remove: () => void) => void): string {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-test-'));
  when(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** A new folder that is removed after the enclosing suite or file. */
export const suiteFolder = (): string => temporaryFolder(afterAll);

/** A new folder that is removed after the running test. */
export const testFolder = (): string => temporaryFolder(onTestFinished);
