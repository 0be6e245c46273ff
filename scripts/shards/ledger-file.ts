// All processes of a run append to one file, so its lines are in the order of the events.
import { appendFileSync, readFileSync } from 'node:fs';

export function ledgerFile<Entry>(path: string): { record(entry: Entry): void; ledger(): Entry[] } {
  return {
    record: (entry) => appendFileSync(path, `${JSON.stringify(entry)}\n`),
    ledger: () =>
      readFileSync(path, 'utf8')
        .split('\n')
        .slice(0, -1)
        .map((line) => JSON.parse(line)),
  };
}
