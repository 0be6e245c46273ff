// The order of the folders of src/protocol.
import { importsOf, resolvePath } from './rules.ts';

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
  const [, , folder, file] = path.split('/');
  if (path === 'src/protocol/layer.ts') return -1;
  return file === undefined ? PROTOCOL_FOLDERS.length : PROTOCOL_FOLDERS.indexOf(folder as string);
}

function targetsOf(path: string, text: string): string[] {
  return importsOf(text)
    .filter((specifier) => specifier.startsWith('.'))
    .map((specifier) => resolvePath(path, specifier));
}

/** Imports of a file of src/protocol that point upwards. */
export function orderComplaints(path: string, text: string): string[] {
  if (!path.startsWith('src/protocol/') || path === 'src/protocol/layer.ts') return [];
  if (rankOf(path) < 0) return [`${path}: its folder is not in test/house/order.ts`];
  return targetsOf(path, text)
    .filter((target) => target.startsWith('src/protocol/') && rankOf(target) > rankOf(path))
    .map((target) => `${path} must not import ${target}`);
}
