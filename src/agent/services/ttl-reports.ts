import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { atomicWriter } from '../../cluster/api/maps/atomic-file.ts';
import type { SavedFile, SavedFiles } from '../system/saved-files.ts';
import type { LocalServices } from './local-services.ts';

const FILE = 'reports.json';
const REPORTS_FORMAT = 1;

/**
 * Saves the time of each TTL check's last report, so that a restart of the agent does not extend the check's deadline.
 * Returns the times that the previous run has saved, by check.
 *
 * Reports are frequent, so they have a small file of their own, and no request waits for that file to be written.
 */
export async function keepReports(
  folder: string,
  services: LocalServices,
  files: SavedFiles,
): Promise<ReadonlyMap<string, unknown>> {
  const write = atomicWriter(join(folder, FILE));
  const file = files.add(join(folder, FILE), () => {
    const checks = services.checks.filter(({ running }) => running.definition.way.type === 'ttl');
    const reports = checks.map(({ running }) => [running.definition.id, running.reportedAt]);
    return write([Buffer.from(JSON.stringify({ format: REPORTS_FORMAT, reports }))]);
  });
  const saved = await read(file);
  services.followReports(() => file.changed());
  return saved;
}

async function read(file: SavedFile): Promise<ReadonlyMap<string, unknown>> {
  try {
    const { format, reports } = JSON.parse(await readFile(file.path, 'utf8'));
    if (format === REPORTS_FORMAT) return new Map(reports);
    const err = new Error(`it has format ${format}, and this version of hearsay reads ${REPORTS_FORMAT}`);
    if (format > REPORTS_FORMAT) file.protect('it is from a newer version of hearsay', err);
    else throw err;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') await file.setAside(error);
  }
  return new Map();
}
