// The table of docs/tuning.md, from src/core/protocol/base/tuning.ts:
//
//   scripts/run scripts/docs/tuning-table.mjs
//
// test/house/tuning.test.ts compares the two.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { transformSync } from 'esbuild';
import { writeBetween } from './markers.mjs';

const source = readFileSync(new URL('../../src/core/protocol/base/tuning.ts', import.meta.url), 'utf8');
const { PROFILE_NAMES, TUNING, tuningOf } = await import(
  `data:text/javascript,${encodeURIComponent(transformSync(source, { loader: 'ts' }).code)}`
);

/** One row per value: its meaning, its defaults and its range. */
export function tuningTable() {
  const profiles = PROFILE_NAMES.map((name) => ({ name, values: tuningOf(name) }));
  return [
    `| setting | what it does | \`lan\` | ${profiles
      .slice(1)
      .map(({ name }) => `\`${name}\``)
      .join(' | ')} | range |`,
    `|---|---|${'---:|'.repeat(profiles.length)}---|`,
    ...Object.entries(TUNING).map(([name, rule]) => {
      const lan = rule.default;
      const others = profiles.slice(1).map(({ values }) => (values[name] === lan ? '' : shown(values[name])));
      const range = 'min' in rule ? `${shown(rule.min)} to ${shown(rule.max)}` : '';
      return `| \`${name}\` | ${meaningOf(name)} | ${shown(lan)} | ${others.join(' | ')} | ${range} |`;
    }),
  ];
}

function meaningOf(name) {
  const comment = new RegExp(`/\\*\\*((?:[^*]|\\*(?!/))*)\\*/\\n  ${name}: `).exec(source);
  return comment[1]
    .replace(/\n\s*\*/g, '')
    .replace(/\s+/g, ' ')
    .trim();
}

function shown(value) {
  return typeof value === 'number' ? value.toLocaleString('en') : String(value);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) writeBetween('docs/tuning.md', 'tuning', tuningTable());
