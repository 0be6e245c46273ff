// Commands write their measured figures into documents, between two markers: <!-- name:start --> and <!--
// name:end -->.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const [loadBefore] = loadavg();

/** Puts `text` between the markers of a document. Throws when the markers are missing. */
export function insertBetweenMarkers(document, name, text) {
  const start = `<!-- ${name}:start -->`;
  const end = `<!-- ${name}:end -->`;
  const from = document.indexOf(start);
  const to = document.indexOf(end);
  if (from < 0 || to < from) throw new Error(`expected the markers ${start} and ${end} in this order`);
  return `${document.slice(0, from + start.length)}\n\n${text.trimEnd()}\n\n${document.slice(to)}`;
}

/** Puts `lines` between the markers of a file of the repository. The README follows docs/performance.md. */
export function writeBetween(file, name, lines) {
  const path = `${root}${file}`;
  writeFileSync(path, insertBetweenMarkers(readFileSync(path, 'utf8'), name, lines.join('\n')));
  // In a child process, because not every caller can load TypeScript.
  if (file === 'docs/performance.md')
    execFileSync(process.execPath, ['--import', './scripts/typescript.mjs', 'scripts/headline-figures.ts'], {
      cwd: root,
    });
}

/** The measured commit, with "-dirty" when files other than pages were changed: an earlier run writes those. */
export function commit() {
  const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' }).trim();
  // A source archive has no history.
  if (!existsSync(join(root, '.git'))) return 'unknown';
  const isDirty = git('status', '--porcelain', '--untracked-files=no', '--', ':!*.md') !== '';
  return git('describe', '--always') + (isDirty ? '-dirty' : '');
}

/** One line that says where figures come from: machine, Node, commit, day, command. */
export function methodLine(command) {
  const [cpu] = cpus();
  const day = new Date().toISOString().slice(0, 10);
  return `${cpu?.model.trim() ?? 'unknown CPU'}, ${cpus().length} cores (load ${loadBefore?.toFixed(1)} before, ${loadavg()[0]?.toFixed(1)} with the benchmark), ${process.platform}-${process.arch}, Node ${process.version}, commit ${commit()}, ${day}. Command: \`${command}\`.`;
}
