import { Command } from 'commander';
import type { Keyring } from '../../agent/api/keyring.ts';
import { keysIn } from '../../agent/input/secrets.ts';
import { InputError, readTextOrInput } from '../../agent/input/text.ts';
import { printable } from '../../core/util/printable.ts';
import type { KeyRotation } from '../../index.ts';
import { EXIT_FAILED } from '../options.ts';
import { alignedRows, printJson, warn } from '../output/output.ts';
import { many } from '../output/terminal.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';

const PATH = '/v1/operator/keyring';
const IN_SETTINGS =
  'Put the new key into the settings of all members, too: one that starts with the old key is locked out. Agents with --keys-file have done so.';

/** Builds the command `hearsay keys`. Its subcommands act on the keys of all members, not only on the agent's. */
export function keysCommand(): Command {
  const list = clientCommand(
    'list',
    'Lists the keys by fingerprint: how many members have each, and how many encrypt with it. Exits with 1 when a member does not answer.',
    'hearsay keys list',
  ).action(async (flags: ClientFlags) => {
    const agent = await connect(flags);
    const [ring] = await agent.json<[Keyring]>('GET', PATH, { answerMs: 0 });
    const missing = Object.entries(ring.Messages);
    if (missing.length > 0) process.exitCode = EXIT_FAILED;
    if (flags.format === 'json') return printJson(ring);
    process.stdout.write(keyRows(ring));
    if (missing.length === 0) return;
    process.stderr.write(`hearsay: ${many(missing.length, 'member')} did not say which keys they have\n`);
    process.stderr.write(alignedRows(missing.map((row) => ['', ...row])));
  });
  return new Command('keys')
    .description('Shows and changes the encryption keys of all members.')
    .addHelpText('after', '\nExample:\n  hearsay keygen > new.key\n  hearsay keys rotate new.key')
    .addCommand(list)
    .addCommand(
      step(
        'rotate',
        'file',
        `Gives all members a new key, and removes the old ones. At every moment each member can read all others.
Exits with 1 when a member has not followed. Then all keep the old key too, and you can do it again.
${IN_SETTINGS}`,
        'hearsay keygen > new.key\nhearsay keys rotate new.key',
      ),
    )
    .addCommand(
      step(
        'install',
        'file',
        'Installs a key on all members: the first step of a manual rotation.',
        'hearsay keys install new.key',
      ),
    )
    .addCommand(
      step(
        'use',
        'fingerprint',
        'Makes an installed key the primary one: the second step.',
        'hearsay keys use 0c1d2e3f40516273',
      ),
    )
    .addCommand(
      step(
        'remove',
        'fingerprint',
        'Removes a key that no member encrypts with: the last step.',
        'hearsay keys remove 0c1d2e3f40516273',
      ),
    );
}

/** The HTTP method and path of each key operation. */
const STEPS = {
  rotate: ['POST', '/v1/hearsay/keyring/rotate'],
  install: ['POST', PATH],
  use: ['PUT', PATH],
  remove: ['DELETE', PATH],
} as const;

function step(
  name: keyof typeof STEPS,
  argument: 'file' | 'fingerprint',
  description: string,
  example: string,
): Command {
  const meaning =
    argument === 'file'
      ? 'file with the key in base64, or "-" for standard input'
      : 'of the key, as `hearsay keys list` shows it';
  return clientCommand(name, description, example)
    .argument(`<${argument}>`, meaning)
    .option('--force', 'go on without members that have failed or do not answer; they are cut off')
    .action(async (given: string, flags: ClientFlags & { readonly force?: boolean }) => {
      const Key = argument === 'file' ? await keyIn(given) : given.trim();
      const agent = await connect(flags);
      const [method, path] = STEPS[name];
      const request = { body: JSON.stringify({ Key }), answerMs: 0 };
      const answer = await agent.json<KeyRotation>(method, flags.force ? `${path}?force` : path, request);
      for (const { name, why } of answer.missing) warn(printable(`left out: ${name} ${why}`));
      if (flags.format === 'json') printJson(answer);
      else
        process.stdout.write(
          `done on all ${answer.missing.length > 0 ? 'other ' : ''}members\n${name === 'rotate' ? `${IN_SETTINGS}\n` : ''}`,
        );
    });
}

async function keyIn(file: string): Promise<string | undefined> {
  const input = await readTextOrInput(file);
  const keys = keysIn(input, warn);
  if (keys.length > 1) throw new InputError(`${input.name}: expected one key, got ${keys.length}`);
  return keys[0];
}

function keyRows({ Keys, PrimaryKeys }: Keyring): string {
  return alignedRows(
    Object.entries(Keys).map(([key, count]) => {
      const users = PrimaryKeys[key] ?? 0;
      return [key, many(count, 'member'), users > 0 ? `${users} encrypt with it` : ''];
    }),
  );
}
