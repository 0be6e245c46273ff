import { writeWhole } from '../../cluster/features/whole-file.ts';
import type { Cluster } from '../../index.ts';
import type { AgentLog } from '../log.ts';
import type { SavedFiles } from '../system/saved-files.ts';

/** With these errors the file is the operator's to change, as a mounted secret is. */
const READ_ONLY = ['EROFS', 'EACCES', 'EPERM', 'EBUSY'];

/**
 * Keeps the cluster's keys in a file for the next start. A step of a rotation is confirmed only when it is on
 * disk. `saved`: the keys that the file has now, in base64.
 */
export async function keepKeys(
  path: string,
  saved: readonly string[],
  { cluster, files, log }: { readonly cluster: Cluster; readonly files: SavedFiles; readonly log: AgentLog },
): Promise<void> {
  let keys = saved;
  const file = files.add(path, () => writeWhole(path, [Buffer.from(`${JSON.stringify(keys, undefined, 2)}\n`)]));
  const save = (next: readonly Uint8Array[]): Promise<boolean> => {
    const texts = next.map((key) => Buffer.from(key).toString('base64'));
    if (texts.join() !== keys.join()) {
      if (keys.length > 0) log.info({ file: path, keys: texts.length }, 'the keys have changed');
      keys = texts;
      file.changed();
    }
    return file.save();
  };
  await cluster.keys.onChange(async (next) => {
    if (!(await save(next)) && !READ_ONLY.includes(file.problem ?? '')) throw new Error(`keysFile: ${file.problem}`);
  });
  await save(await cluster.keys.list());
}
