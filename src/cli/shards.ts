import type { Command } from 'commander';
import { conditionOf, HOST_STATES, kindOf, movesOf } from '../agent/view/shard-words.ts';
import type { ShardsStatus } from '../index.ts';
import { printable } from '../util/printable.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';
import { printJson } from './output.ts';
import { alignedRows } from './table.ts';

export function shardsCommand(): Command {
  return clientCommand(
    'shards',
    'Lists shards and singletons. For each host: its state, how many shards it has open, and what is moving. The JSON has the ids of the shards.',
    'hearsay shards',
  ).action(async (flags: ClientFlags) => {
    const agent = await connect(flags);
    const all = await agent.json<readonly ShardsStatus[]>('GET', '/v1/hearsay/shards');
    if (flags.format === 'json') printJson(all);
    else if (all.length > 0) process.stdout.write(all.map(shardsText).join('\n'));
    else process.stdout.write('no member hosts shards or a singleton\n');
  });
}

export function shardsText(status: ShardsStatus): string {
  const rows = status.hosts.map((host) => [
    `  ${host.name}`,
    HOST_STATES[host.state],
    `${host.open.length} open`,
    movesOf(host),
  ]);
  return `${printable(status.name)}: ${kindOf(status)}, ${conditionOf(status)}\n${alignedRows(rows)}`;
}
