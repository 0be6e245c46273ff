import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { writeAtomically } from '../../cluster/api/maps/atomic-file.ts';

// The key history is a file with the SHA-256 of every key that a keys file has held, one on each line. It is a separate
// file, so that the keys file stays the plain list that Serf reads.
//
// The history tells old keys from new ones when the settings have a key that the keys file lacks. If the history has
// that key, a rotation has retired it. If not, a rotation has introduced it while the agent was away.

const HEADER = 'hearsay key history 1';

export function historyPath(keysFile: string): string {
  return `${keysFile}.history`;
}

/** Returns those of `keys` that the keys file has never held. Returns an empty list when there is no history file. */
export function unseenKeys(keysFile: string, keys: readonly string[]): string[] {
  const history = readHistory(keysFile);
  return history ? keys.filter((key) => !history.includes(digestOf(key))) : [];
}

/**
 * Adds `keys` to the history. If there is no history yet, it also adds the keys in `mayBeRetired`. An earlier rotation
 * may have retired those, so they must not be mistaken for new keys later.
 */
export async function recordKeys(
  keysFile: string,
  keys: readonly string[],
  mayBeRetired: readonly string[],
): Promise<void> {
  const history = readHistory(keysFile);
  const digests = new Set([...(history ?? mayBeRetired.map(digestOf)), ...keys.map(digestOf)]);
  if (digests.size !== history?.length)
    await writeAtomically(historyPath(keysFile), [Buffer.from(`${[HEADER, ...digests].join('\n')}\n`)]);
}

function readHistory(keysFile: string): string[] | undefined {
  try {
    const [header, ...digests] = readFileSync(historyPath(keysFile), 'utf8').trimEnd().split('\n');
    return header === HEADER ? digests : undefined;
  } catch {
    return undefined;
  }
}

function digestOf(key: string): string {
  return createHash('sha256').update(key, 'base64').digest('hex');
}
