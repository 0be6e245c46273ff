// The order of the folders of src/ and of src/core/protocol, and the threads of those of src/cluster.
import { importsOf, resolvePath, roomOf } from './rules.ts';

/** A folder may import only those before it. The files at the top wire them together. */
const PROTOCOL_FOLDERS = [
  'base',
  'table',
  'packets',
  'gossip',
  'membership',
  'layer-runner',
  'detector',
  'probe',
  'sync',
  'zones',
  'fast',
];

function rankOf(path: string): number {
  const [, , , folder, file] = path.split('/');
  if (roomOf(path) === 'protocol/port') return -1;
  return file === undefined ? PROTOCOL_FOLDERS.length : PROTOCOL_FOLDERS.indexOf(folder as string);
}

function targetsOf(path: string, text: string): string[] {
  return importsOf(text)
    .filter((specifier) => specifier.startsWith('.'))
    .map((specifier) => resolvePath(path, specifier));
}

/** A folder may import only those before it. Any may import the entry, src/index.ts, if its room allows that. */
export const TOP_FOLDERS = ['core', 'features', 'cluster', 'extensions', 'lab', 'agent', 'cli'];

/** Imports of a later folder of src/. */
export function folderComplaints(path: string, text: string): string[] {
  const indexOf = (file: string): number => TOP_FOLDERS.indexOf(file.split('/')[1] as string);
  if (path === 'src/index.ts') return [];
  return targetsOf(path, text)
    .filter((target) => indexOf(target) > indexOf(path))
    .map((target) => `${path} must not import ${target}`);
}

/** Imports of a file of src/core/protocol that point upwards. */
export function orderComplaints(path: string, text: string): string[] {
  if (!path.startsWith('src/core/protocol/') || roomOf(path) === 'protocol/port') return [];
  if (rankOf(path) < 0) return [`${path}: its folder is not in test/house/order.ts`];
  return targetsOf(path, text)
    .filter((target) => target.startsWith('src/core/protocol/') && rankOf(target) > rankOf(path))
    .map((target) => `${path} must not import ${target}`);
}

const ENGINE_THREAD = /^src\/cluster\/runtime\//;
const PROGRAM_THREAD = /^src\/cluster\/(?:cluster\.ts|(?:api|events|exit|start|leaf)\/)/;
/** It runs the engine on the program's thread. */
const INLINE_BRIDGE = 'src/cluster/start/inline-bridge.ts';

/** Imports of code that runs on the other thread. The remaining folders of src/cluster serve both. */
export function threadComplaints(path: string, text: string): string[] {
  const foreign = ENGINE_THREAD.test(path) ? PROGRAM_THREAD : ENGINE_THREAD;
  if (!/^src\/cluster\/(?:cluster\.ts|.*\/)/.test(path) || path === INLINE_BRIDGE) return [];
  return targetsOf(path, text.replace(/^(?:import|export) type [^;]*;/gm, ''))
    .filter((target) => foreign.test(target))
    .map((target) => `${path} must not import ${target}`);
}
