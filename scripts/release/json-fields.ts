// The fields of the JSON that the commands of a built checkout print, one on each line.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { manifestOf } from './names.ts';
import { KEYS, withAgent } from './stored-agent.ts';

/** Commands for an agent, in this order. Of those that go on printing, the first value counts. */
const COMMANDS = `config show, members, zones, info, info --settings, health, reachability, rtt stored, prune,
  register web --port 80 --tag a --meta a=1, services, services web, watch web, drain stored, deregister web,
  kv put a 1, kv get a, kv list, kv delete a, broadcast text, shards, keys install key,
  keys rotate key, keys list, leave`.split(/,\s+/);
const SIMULATIONS = ['loadtest --simulate --nodes 10 --scenario kill-1 --quiet --json -'];

/** `names` are those of the checkout. Commands that it lacks are left out. */
export async function jsonFieldsOf(root: string, names: readonly string[]): Promise<string[]> {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-json-'));
  const fields = new Set<string>();
  const run = async (commands: readonly string[], flags: readonly string[], env: object): Promise<void> => {
    for (const command of commands) {
      const words = command.split(' ');
      if (!names.includes(`command hearsay ${words[0]}`)) continue;
      const args = [join(root, manifestOf(root).bin.hearsay), ...words, ...flags];
      for (const path of pathsOf(await firstJson(args, folder, env), '')) fields.add(`${command}: ${path}`);
    }
  };
  try {
    writeFileSync(join(folder, 'key'), KEYS[1] as string);
    // Recorded builds have no addon.
    const env = { HEARSAY_KEYS: KEYS[0], HEARSAY_ZONE: 'home', HEARSAY_BACKEND: 'js' };
    if (names.includes('command hearsay agent'))
      await withAgent(root, folder, env, (_, runtime) =>
        run(COMMANDS, ['--format', 'json'], { XDG_RUNTIME_DIR: runtime }),
      );
    await run(SIMULATIONS, [], env);
  } finally {
    rmSync(folder, { recursive: true });
  }
  return [...fields].sort();
}

async function firstJson(args: readonly string[], cwd: string, env: object): Promise<unknown> {
  const child = spawn(process.execPath, args, { cwd, env: { ...env } });
  const ended = once(child, 'close');
  let [output, errors] = ['', ''];
  child.stderr.on('data', (chunk) => (errors += chunk));
  try {
    for await (const line of createInterface({ input: child.stdout })) {
      output += line;
      // Indented lines are inside a value.
      if (/^(?!\s).*[\]}]$/.test(line)) return JSON.parse(output);
    }
  } finally {
    child.kill();
    await ended;
  }
  throw new Error(`hearsay ${args.slice(1).join(' ')} has printed no JSON: ${output}${errors}`);
}

function pathsOf(value: unknown, path: string): string[] {
  if (Array.isArray(value)) return [`${path}[]`, ...value.flatMap((item) => pathsOf(item, `${path}[]`))];
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([key, field]) => [`${path}.${key}`, ...pathsOf(field, `${path}.${key}`)]);
}
