import { join } from 'node:path';
import { atomicWriter } from '../../cluster/api/maps/atomic-file.ts';
import type { SavedFiles } from '../system/saved-files.ts';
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
  const saved = await file.load(REPORTS_FORMAT, ({ reports }: { reports: [string, unknown][] }) => new Map(reports));
  services.followReports(() => file.changed());
  return saved ?? new Map();
}
