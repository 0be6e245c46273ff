/** The folders of test/ that run in virtual time, without sockets and processes. */
export const PURE_FOLDERS: readonly string[] = [
  'core/calls',
  'core/driver',
  'core/kernels',
  'core/protocol',
  'core/scenarios',
  'core/wire',
  'extensions/actors',
  'extensions/jobs',
  'features/layers',
  'features/maps',
  'features/shards',
  'features/topics',
  'lab/sim',
];
