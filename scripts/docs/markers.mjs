// Commands write their measured figures into documents, between two markers: <!-- name:start --> and <!--
// name:end -->.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));
const [loadBefore] = loadavg();
const MACHINE = `${cpus()[0]?.model.trim() ?? 'unknown CPU'}, ${cpus().length} cores, ${process.platform}-${process.arch}, Node ${process.version}`;

/** Puts `text` between the markers of a document. Throws when the markers are missing. */
export function insertBetweenMarkers(document, name, text) {
  const start = `<!-- ${name}:start -->`;
  const end = `<!-- ${name}:end -->`;
  const from = document.indexOf(start);
  const to = document.indexOf(end);
  if (from < 0 || to < from) throw new Error(`expected the markers ${start} and ${end} in this order`);
  return `${document.slice(0, from + start.length)}\n\n${text.trimEnd()}\n\n${document.slice(to)}`;
}

/** A document may name its machine above its first table. Then only a table from another machine names its own. */
export function withoutKnownMachine(document, text) {
  return document.split('<!--')[0].includes(MACHINE) ? text.replace(`${MACHINE}. `, '') : text;
}

export const FIGURE_PAGES = ['docs/performance.md', 'docs/internals/figures.md'];

/** Puts `lines` between the markers of a file of the repository. The README follows FIGURE_PAGES. */
export function writeBetween(file, name, lines) {
  const path = `${root}${file}`;
  const document = readFileSync(path, 'utf8');
  writeFileSync(path, insertBetweenMarkers(document, name, withoutKnownMachine(document, lines.join('\n'))));
  // In a child process, because that script imports this one.
  if (FIGURE_PAGES.includes(file)) execFileSync('scripts/run', ['scripts/docs/headline-figures.ts'], { cwd: root });
}

/** The measured commit, with "-dirty" when files other than pages were changed: an earlier run writes those. */
export function commit() {
  const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' }).trim();
  // A source archive has no history.
  if (!existsSync(join(root, '.git'))) return 'unknown';
  const isDirty = git('status', '--porcelain', '--untracked-files=no', '--', ':!*.md') !== '';
  return git('describe', '--always') + (isDirty ? '-dirty' : '');
}

/** One line that says where figures come from: commit, day, command. That is enough for figures in virtual time. */
export function originLine(command) {
  return `Commit ${commit()}, ${new Date().toISOString().slice(0, 10)}. Command: \`${command}\`.`;
}

/** The same with the machine and its load. */
export function methodLine(command) {
  return `${MACHINE}. Load ${loadBefore?.toFixed(1)}. ${originLine(command)}`;
}
