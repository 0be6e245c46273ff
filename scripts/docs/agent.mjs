// Writes the table of settings into docs/internals/agent.md, and what real agents print into docs/agent.md:
//
//   scripts/run scripts/docs/agent.mjs        needs `make build`
//
// test/house/agent-docs.test.ts compares the table with the code.
import { fileURLToPath } from 'node:url';
import { writeBetween } from './markers.mjs';
import { fence, Terminals } from './terminals.mjs';

const PAGE = 'docs/agent.md';

/**
 * A row for each setting that SIGHUP reloads, or whose flag is not its name in kebab case. `--help` describes those
 * with a flag. The argument is the module src/agent/settings/table.ts.
 */
export function settingsTable({ allSettings, flagOf }) {
  const rows = [];
  for (const [name, { help, isLive, isFileOnly }] of allSettings()) {
    const label = `\`${name}\`${isLive ? ' ⟳' : ''}`;
    const flag = flagOf(name);
    if (flag === `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}` && !isLive) continue;
    if (flag) rows.push(`| ${label} | \`${flag}\` |`);
    else rows.push(`| ${label} | none${isFileOnly ? ', files only' : ''}: ${help} |`);
  }
  return ['| setting | flag |', '|---|---|', ...rows];
}

async function start() {
  const terminals = new Terminals();
  try {
    const ready = /dashboard: .*\n.*\n/;
    const first = await terminals.agent('hearsay agent --name web-1', ['--name', 'web-1'], ready);
    const second = await terminals.agent(
      'hearsay agent --name web-2 --tag role=web',
      ['--name', 'web-2', '--tag', 'role=web'],
      ready,
    );
    writeBetween(PAGE, 'start', fence(first.lines, '', second.lines, '', await terminals.run('hearsay members')));
    const watch = await terminals.run('hearsay reachability');
    second.agent.signal('SIGKILL');
    await first.agent.until(/member failed .*web-2/);
    const after = await terminals.run('hearsay members');
    writeBetween(PAGE, 'failure', fence(watch, '', '# web-2 crashes', after, '', await terminals.run('hearsay prune')));
  } finally {
    await terminals.end();
  }
}

async function keys() {
  const terminals = new Terminals();
  try {
    const env = { HEARSAY_KEYS: Buffer.alloc(32, 7).toString('base64') };
    await terminals.agent('', ['--dev'], '2 other members run here too', env);
    const lines = [];
    for (const typed of [
      'hearsay keys list',
      'hearsay keygen > new.key',
      'hearsay keys rotate new.key',
      'hearsay keys list',
    ]) {
      lines.push(...(await terminals.run(typed)).filter((line) => line !== ''));
    }
    writeBetween(PAGE, 'rotation', fence(lines));
  } finally {
    await terminals.end();
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeBetween('docs/internals/agent.md', 'settings', settingsTable(await import('../../src/agent/settings/table.ts')));
  await start();
  await keys();
}
