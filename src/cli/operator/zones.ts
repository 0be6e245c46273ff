import type { Command } from 'commander';
import { placeOf } from '../../agent/api/zones.ts';
import type { ZoneInfo } from '../../index.ts';
import { alignedRows, printJson } from '../output/output.ts';
import { Terminal } from '../output/terminal.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';

export function zonesCommand(): Command {
  return clientCommand(
    'zones',
    'Lists the datacenters. For each other one: the round trip, how long its member list has differed from ours, and the traffic of our relays on the WAN link.',
    'hearsay zones',
  ).action(async (flags: ClientFlags) => {
    const agent = await connect(flags);
    const zones = await agent.json<readonly ZoneInfo[]>('GET', '/v1/hearsay/zones');
    if (flags.format === 'json') printJson(zones);
    else if (zones.length > 0) process.stdout.write(zoneRows(zones));
    else process.stdout.write('no member has a zone. `hearsay agent --zone NAME` gives it one\n');
  });
}

function zoneRows(zones: readonly ZoneInfo[]): string {
  const { red } = new Terminal().color;
  const rows = zones.map((zone) => {
    const [count = '', place = ''] = placeOf(zone);
    return [zone.name, count, place, ...lineOf(zone)];
  });
  return alignedRows(rows, (text) => (text === 'out of reach' ? red(text) : text));
}

function lineOf({ lagMs, traffic }: ZoneInfo): string[] {
  if (lagMs === undefined || traffic === undefined) return [];
  const { sent, received, sentPerSecond, receivedPerSecond } = traffic;
  const lag = lagMs === 0 ? 'up to date' : `${(lagMs / 1000).toFixed(1)} s behind`;
  const bytes = (count: number): string => Math.round(count).toLocaleString('en');
  return [
    lag,
    `sent ${bytes(sentPerSecond)} B/s, ${bytes(sent)} B in all`,
    `received ${bytes(receivedPerSecond)} B/s, ${bytes(received)} B in all`,
  ];
}
