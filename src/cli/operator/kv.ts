import { Command } from 'commander';
import { AgentRefused } from '../../agent/client.ts';
import { readBody } from '../../agent/input/text.ts';
import { printJson, printLines, printValue } from '../output/output.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';

/** Keys and values that all agents share. */
export function kvCommand(): Command {
  const get = clientCommand(
    'get',
    'Prints the value of a key. Exits with 1 when there is none.\nOne line of text gets a newline; into a file or pipe, every other value goes byte for byte.',
    'hearsay kv get app/limit\nhearsay kv get app/logo --raw > logo.png',
  )
    .argument('<key>', 'the key')
    .option('--raw', 'the exact bytes in any case, also on a terminal')
    .action(async (key: string, flags: ClientFlags & { readonly raw?: boolean }) => {
      const agent = await connect(flags);
      try {
        if (flags.format === 'json') printJson((await agent.json<unknown[]>('GET', pathOf(key)))[0]);
        else printValue(await agent.bytes('GET', pathOf(key), { query: { raw: '' } }), flags.raw === true);
      } catch (error) {
        if (!(error instanceof AgentRefused) || error.status !== 404) throw error;
        throw new AgentRefused(404, `there is no key ${JSON.stringify(key)}`);
      }
    });
  const put = clientCommand(
    'put',
    'Writes the value of a key. All agents have it within a second. The last writer wins.',
    'hearsay kv put app/limit 100\nhearsay kv put app/banner - < banner.txt',
  )
    .argument('<key>', 'the key')
    .argument('<value>', 'the value, or "-" to read it from standard input')
    .action(async (key: string, value: string, flags: ClientFlags) => {
      const agent = await connect(flags);
      const body = await readBody(value);
      await agent.text('PUT', pathOf(key), { body });
      if (flags.format === 'json') printJson({ written: key });
    });
  const list = clientCommand('list', 'Lists all keys, or those with a prefix.', 'hearsay kv list app/')
    .argument('[prefix]', 'key prefix', '')
    .action(async (beginning: string, flags: ClientFlags) => {
      const agent = await connect(flags);
      const keys = await agent
        .json<readonly string[]>('GET', pathOf(beginning), { query: { keys: '' } })
        .catch((error) => {
          if (error instanceof AgentRefused && error.status === 404) return [];
          throw error;
        });
      if (flags.format === 'json') printJson(keys);
      else printLines(keys);
    });
  const remove = clientCommand(
    'delete',
    'Deletes a key.',
    'hearsay kv delete app/limit\nhearsay kv delete app/ --recurse',
  )
    .argument('<key>', 'the key')
    .option('--recurse', 'all keys with this prefix')
    .action(async (key: string, flags: ClientFlags & { readonly recurse?: boolean }) => {
      const agent = await connect(flags);
      await agent.text('DELETE', pathOf(key), { query: { recurse: flags.recurse ? '' : undefined } });
      if (flags.format === 'json') printJson({ deleted: key });
    });
  return new Command('kv')
    .description('Reads and writes the replicated KV store.')
    .addHelpText('after', '\nExample:\n  hearsay kv put app/limit 100\n  hearsay kv get app/limit')
    .addCommand(get)
    .addCommand(put)
    .addCommand(list)
    .addCommand(remove);
}

function pathOf(key: string): string {
  return `/v1/kv/${key.split('/').map(encodeURIComponent).join('/')}`;
}
