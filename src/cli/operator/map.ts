import { isUtf8 } from 'node:buffer';
import { Command } from 'commander';
import { InputError, readBody } from '../../agent/input/text.ts';
import type { MapSummary } from '../../agent/view/messages.ts';
import { printJson, printLines, printValue } from '../output/output.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';

const MAP_HELP = 'the name that programs pass to cluster.map()';

/** The shared keys of a program's replicated map. */
export function mapCommand(): Command {
  return new Command('map')
    .description("Reads and writes a program's replicated map.")
    .addHelpText('after', '\nExample:\n  hearsay map put flags beta true\n  hearsay map get flags beta')
    .addCommand(getCommand())
    .addCommand(putCommand())
    .addCommand(listCommand())
    .addCommand(deleteCommand());
}

function getCommand(): Command {
  return clientCommand(
    'get',
    'Prints the value of a key. Exits with 1 when there is none.\nOne line of text gets a newline; into a file or pipe, every other value goes byte for byte.',
    'hearsay map get flags beta\nhearsay map get assets logo --raw > logo.png',
  )
    .argument('<map>', MAP_HELP)
    .argument('<key>', 'the key')
    .option('--raw', 'the exact bytes in any case, also on a terminal')
    .action(async (map: string, key: string, flags: ClientFlags & { readonly raw?: boolean }) => {
      const agent = await connect(flags);
      const value = await agent.bytes('GET', pathOf(map, 'value'), { query: { key } });
      if (flags.format === 'json')
        printJson({ key, text: isUtf8(value) ? value.toString() : null, base64: value.toString('base64') });
      else printValue(value, flags.raw === true);
    });
}

function putCommand(): Command {
  return clientCommand(
    'put',
    'Writes the value of a key. Programs read exactly these bytes. The last writer wins.',
    'hearsay map put flags beta true\nhearsay map put assets logo - < logo.png',
  )
    .argument('<map>', MAP_HELP)
    .argument('<key>', 'the key')
    .argument('<value>', 'the value, or "-" to read it from standard input')
    .action(async (map: string, key: string, value: string, flags: ClientFlags) => {
      const agent = await connect(flags);
      const body = await readBody(value);
      const answer = await agent.json('PUT', pathOf(map, 'value'), { query: { key }, body });
      if (flags.format === 'json') printJson(answer);
    });
}

function listCommand(): Command {
  return clientCommand(
    'list',
    'Lists the keys of a map, or without a map the names of the maps.',
    'hearsay map list\nhearsay map list flags checkout/',
  )
    .argument('[map]', MAP_HELP)
    .argument('[prefix]', 'key prefix')
    .action(async (map: string | undefined, prefix: string | undefined, flags: ClientFlags) => {
      const agent = await connect(flags);
      const mapNames = async (): Promise<string[]> => {
        const [here, elsewhere] = await Promise.all([
          agent.json<MapSummary[]>('GET', '/v1/hearsay/maps'),
          agent.json<string[]>('GET', '/v1/hearsay/map-names'),
        ]);
        const all = new Set([...here.map(({ name }) => name), ...elsewhere]);
        return [...all].filter((name) => !name.startsWith('hearsay.')).sort();
      };
      const names = await (map === undefined
        ? mapNames()
        : agent.json<string[]>('GET', pathOf(map, 'keys'), { query: { prefix } }));
      if (flags.format === 'json') printJson(names);
      else printLines(names);
    });
}

function deleteCommand(): Command {
  return clientCommand('delete', 'Deletes a key.', 'hearsay map delete flags beta')
    .argument('<map>', MAP_HELP)
    .argument('<key>', 'the key')
    .action(async (map: string, key: string, flags: ClientFlags) => {
      const agent = await connect(flags);
      const answer = await agent.json('DELETE', pathOf(map, 'value'), { query: { key } });
      if (flags.format === 'json') printJson(answer);
    });
}

function pathOf(map: string, part: 'keys' | 'value'): string {
  if (map === '') throw new InputError('map: expected a name, got an empty text');
  return `/v1/hearsay/maps/${encodeURIComponent(map)}/${part}`;
}
