import { randomBytes } from 'node:crypto';
import { Command } from 'commander';

const KEY_BYTES = 32;

export function keygenCommand(): Command {
  return new Command('keygen')
    .description('Makes a key for a cluster: 32 random bytes in base64. Needs no agent.')
    .addHelpText('after', '\nExample:\n  HEARSAY_KEYS=$(hearsay keygen) hearsay agent')
    .action(() => void process.stdout.write(`${randomBytes(KEY_BYTES).toString('base64')}\n`));
}
