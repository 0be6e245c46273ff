import { writeAtomically } from '../../cluster/api/maps/atomic-file.ts';
import type { Cluster, ClusterOptions, HearsayError } from '../../index.ts';
import type { AgentLog } from '../log.ts';
import { lookUpSeeds } from '../seeds/first-members.ts';
import type { SavedFiles } from '../system/saved-files.ts';
import { historyPath, recordKeys, unseenKeys } from './key-history.ts';
import type { AgentClusterOptions } from './options.ts';
import type { Settings } from './table.ts';

export type KeyListener = (keys: readonly Uint8Array[]) => Promise<void>;

/** These errors mean that only the operator can change the file, as with a mounted secret. */
const READ_ONLY = ['EROFS', 'EACCES', 'EPERM', 'EBUSY'];

/**
 * Lets an agent rejoin after it has missed a key rotation. A configured key that was never in the keys file must come
 * from that rotation, so this tries to join with such keys. Returns undefined when there are none, or when no seed
 * accepts them.
 */
export async function joinWithNewKeys(
  { keysFile, keys: configured = [], join = [] }: Settings,
  options: AgentClusterOptions,
  start: (options: ClusterOptions) => Promise<Cluster>,
  log: AgentLog,
): Promise<Cluster | undefined> {
  const unused = configured.filter((key) => !options.keys?.includes(key));
  if (keysFile === undefined || unused.length === 0) return undefined;
  const keys = unseenKeys(keysFile, unused);
  if (keys.length === 0) {
    log.info({ file: keysFile }, 'the keys file counts; other keys of the settings are taken as retired');
    return undefined;
  }
  const seeds = [...options.seeds, ...(await lookUpSeeds(join))];
  try {
    const cluster = seeds.length > 0 ? await start({ ...options, keys, seeds, requireJoin: true }) : undefined;
    if (cluster && cluster.members().length > 1) return cluster;
    await cluster?.stop();
  } catch (error) {
    if ((error as HearsayError).code !== 'ERR_JOIN_FAILED') throw error;
  }
  log.warn(
    { file: keysFile },
    'no seed accepts the new keys of the settings, so the keys file counts; to use them anyway, delete it',
  );
  return undefined;
}

/**
 * Keeps the cluster's keys in a file for the next start. A step of a rotation is confirmed only when it is on disk.
 * `saved` lists the keys that the file has now, and `configured` the keys in the settings, both in base64. A
 * cluster has one listener for its keys, so this one passes each change on to the `earlier` one.
 */
export async function keepKeys(
  path: string,
  saved: readonly string[],
  configured: readonly string[],
  { cluster, files, log }: { readonly cluster: Cluster; readonly files: SavedFiles; readonly log: AgentLog },
  earlier?: KeyListener,
): Promise<void> {
  let keys = saved;
  const file = files.add(path, () => writeAtomically(path, [Buffer.from(`${JSON.stringify(keys, undefined, 2)}\n`)]));
  const save = async (next: readonly Uint8Array[]): Promise<boolean> => {
    const texts = next.map((key) => Buffer.from(key).toString('base64'));
    if (texts.join() !== keys.join()) {
      if (keys.length > 0) log.info({ file: path, keys: texts.length }, 'the keys have changed');
      keys = texts;
      file.changed();
    }
    const isSaved = await file.save();
    // The history file lists every key that the keys file has ever held. So update it only if the keys file was really
    // saved, which fails for a read-only file.
    if (isSaved)
      await recordKeys(path, [...saved, ...texts], configured).catch((err: NodeJS.ErrnoException) => {
        if (!READ_ONLY.includes(err.code ?? '')) log.warn({ err, file: historyPath(path) }, 'the file cannot be saved');
      });
    return isSaved;
  };
  await cluster.keys.onChange(async (next) => {
    await earlier?.(next);
    if (!(await save(next)) && !READ_ONLY.includes(file.problem ?? '')) throw new Error(`keysFile: ${file.problem}`);
  });
  await save(await cluster.keys.list());
}
