// Keeps the data of a default folder in the cluster that it came from.
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Cluster } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import { lookUpSeeds } from '../seeds/first-members.ts';
import { MEMBERS_FILE, readLastRun, sharesSeed } from '../seeds/former-members.ts';
import { FAILURES_FILE } from '../services/earlier-failures.ts';
import type { KeyListener } from '../settings/key-file.ts';
import { historyPath, recordKeys, unseenKeys } from '../settings/key-history.ts';
import type { Settings } from '../settings/table.ts';

/** The history of this name has the hashes of all keys that the data in a default folder has been used with. */
const KEYS = 'cluster-keys';
/** The files that users have filled, and whose contents the agent passes on to its cluster. */
const DATA = ['kv.snapshot', 'kv.recent', 'services.json'];

type ClusterSettings = Pick<Settings, 'join' | 'verifyIncoming'>;

/**
 * Resolves with the reason why the folder's data must not enter this cluster, if there is one. A folder without data
 * forgets another cluster instead.
 */
export async function objectionTo(
  folder: string,
  settings: ClusterSettings,
  cluster: Cluster,
): Promise<string | undefined> {
  const keys = await keysOf(cluster, settings);
  const differences = [
    unseenKeys(join(folder, KEYS), keys).length === keys.length && { what: 'keys', file: historyPath(KEYS) },
    !(await continuesLastRun(folder, settings, cluster)) && { what: 'seeds and members', file: MEMBERS_FILE },
  ].filter((one) => one !== false);
  if (differences.length === 0) return undefined;
  const files = differences.map(({ file }) => join(folder, file));
  if (DATA.some((name) => existsSync(join(folder, name))))
    return `the data in ${folder} is from a cluster with other ${differences[0]?.what}. To start without it, give this agent another folder: --data-dir FOLDER. To bring it into this cluster, delete ${files.join(' and ')}`;
  for (const file of [...files, join(folder, FAILURES_FILE)]) await rm(file, { force: true });
  return undefined;
}

/** True when the agent shares a seed with the folder's last run, or its seeds lead to a member of that run. */
async function continuesLastRun(
  folder: string,
  { join: seeds = [] }: ClusterSettings,
  cluster: Cluster,
): Promise<boolean> {
  const last = await readLastRun(folder);
  if (!last || sharesSeed(last, seeds)) return true;
  const found = await lookUpSeeds(seeds);
  if (found.length > 0) await cluster.join(found).catch(() => undefined);
  return last.members.some(([name, address]) => cluster.member(name)?.address === address);
}

/** Records the cluster's keys in a default folder, and returns the function that must get each change of them. */
export async function tieToKeys(
  folder: string,
  settings: ClusterSettings,
  { cluster, files }: Pick<AgentContext, 'cluster' | 'files'>,
): Promise<KeyListener> {
  const base = join(folder, KEYS);
  const keys = await keysOf(cluster, settings);
  const file = files.add(historyPath(base), () => recordKeys(base, keys, []));
  const note: KeyListener = async (next) => {
    keys.push(...next.map(base64Of).filter((key) => !keys.includes(key)));
    file.changed();
    await file.save();
  };
  await cluster.keys.onChange(note);
  await note(await cluster.keys.list());
  return note;
}

/** "No key" counts as the key '', so that a cluster that is getting its first key still shares one with its past. */
async function keysOf(cluster: Cluster, { verifyIncoming }: ClusterSettings): Promise<string[]> {
  const keys = (await cluster.keys.list()).map(base64Of);
  return keys.length === 0 || verifyIncoming === false ? [...keys, ''] : keys;
}

function base64Of(key: Uint8Array): string {
  return Buffer.from(key).toString('base64');
}
