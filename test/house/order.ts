// The order of the folders of src/protocol, and the ban on import cycles.
import { importsOf, resolvePath } from './rules.ts';

/** A folder may import only those before it. The files at the top wire them together. */
const PROTOCOL_FOLDERS = [
  'base',
  'table',
  'packets',
  'gossip',
  'membership',
  'layer-host',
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

/** Import cycles among these files, also those of types. */
export function cycleComplaints(texts: ReadonlyMap<string, string>): string[] {
  const complaints: string[] = [];
  const done = new Set<string>();
  const visit = (path: string, trail: readonly string[]): void => {
    if (trail.includes(path)) complaints.push([...trail.slice(trail.indexOf(path)), path].join(' -> '));
    if (done.has(path)) return;
    done.add(path);
    for (const target of targetsOf(path, texts.get(path) ?? '')) visit(target, [...trail, path]);
  };
  for (const path of texts.keys()) visit(path, []);
  return complaints;
}
