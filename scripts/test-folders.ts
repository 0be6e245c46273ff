/** The folders of test/ that run in virtual time, without sockets and processes. */
export const PURE_FOLDERS: readonly string[] = [
  'actors',
  'calls',
  'driver',
  'kernels',
  'layers',
  'protocol',
  'scenarios',
  'shards',
  'sim',
  'maps',
  'topics',
  'wire',
];
