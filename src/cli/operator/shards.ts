import type { Command } from 'commander';
import {
  activityOf,
  conditionOf,
  faultsOf,
  kindOf,
  movesOf,
  problemsOf,
  stateOf,
} from '../../agent/view/shard-words.ts';
import { printable } from '../../core/util/printable.ts';
import { shardOfKey } from '../../features/shards/hosts.ts';
import type { ShardsStatus } from '../../index.ts';
import { EXIT_FAILED } from '../options.ts';
import { alignedRows, complain, printJson, printLines } from '../output/output.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';

type ShardsFlags = ClientFlags & { readonly key?: string };

export function shardsCommand(): Command {
  return clientCommand(
    'shards',
    'Lists shards, singletons and actors, with their failing calls. For each host: its state, how many shards it has open, and what is moving. The JSON has the ids of the shards.\nExits with 1 when a shard or a singleton has no owner, when a host cannot use its store, when an alarm fails or is overdue, when 5 % of the recent calls fail, or when state was lost in the last ten minutes.',
    'hearsay shards\nhearsay shards carts\nhearsay shards carts --key user-17',
  )
    .argument('[name]', 'only these shards, or this singleton')
    .option('--key <key>', 'show the shard and the owner of this key')
    .action(async (name: string | undefined, flags: ShardsFlags, command: Command) => {
      if (flags.key !== undefined && name === undefined)
        command.error("error: option '--key' needs the name of the shards");
      const agent = await connect(flags);
      const problems = show(await agent.json<readonly ShardsStatus[]>('GET', '/v1/hearsay/shards'), name, flags);
      for (const problem of problems) complain(problem);
      if (problems.length > 0) process.exitCode = EXIT_FAILED;
    });
}

/** Prints the shards, and returns the problems that it has found. */
function show(all: readonly ShardsStatus[], name: string | undefined, { key, format }: ShardsFlags): string[] {
  const chosen = all.filter((status) => name === undefined || status.name === name);
  const [first] = chosen;
  if (name !== undefined && !first) return [`no member hosts ${JSON.stringify(name)}`];
  if (first && key !== undefined) {
    const shard = shardOfKey(key, first.count);
    const owners = first.hosts.filter(({ open }) => open.includes(shard)).map((host) => host.name);
    if (format === 'json') printJson({ name, key, shard, owners });
    else printLines([`shard ${shard} on ${owners.join(' and ') || 'no host'}`]);
    return owners.length > 0 ? [] : [`shard ${shard} of ${name} has no owner`];
  }
  if (format === 'json') printJson(chosen);
  else process.stdout.write(first ? chosen.map(shardsText).join('\n') : 'no member hosts shards or a singleton\n');
  return chosen.flatMap(problemsOf);
}

export function shardsText(status: ShardsStatus): string {
  const rows = status.hosts.map((host) => [`  ${host.name}`, stateOf(host), `${host.open.length} open`, movesOf(host)]);
  const faults = [activityOf(status), ...faultsOf(status)].filter(Boolean).map((text) => `  ${printable(text)}\n`);
  return `${printable(status.name)}: ${kindOf(status)}, ${conditionOf(status)}\n${alignedRows(rows)}${faults.join('')}`;
}
