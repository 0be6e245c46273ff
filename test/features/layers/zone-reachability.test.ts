// The gossip about a zone's reachability ends within seconds, so a member can miss all of it.
import { expect, test } from 'vitest';
import { ZoneLink } from '../../../src/features/layers/zones/zone-link.ts';
import { zonedCluster } from '../../helpers/zones.ts';

function start() {
  const cluster = zonedCluster({ sizes: [7, 3], history: 0 });
  cluster.sim.run(5000);
  const whileAway = (change: () => void): void => {
    cluster.sim.pause('paris-6', 15_000);
    const heal = cluster.sim.partition(['paris-6']);
    change();
    cluster.sim.run(15_000);
    heal();
    cluster.sim.run(20_000);
  };
  return { ...cluster, whileAway };
}

test('a member that was away learns that a zone was lost meanwhile', () => {
  const { lines, zoneEvents, whileAway } = start();
  whileAway(() => lines.cut.add('rome'));
  expect(zoneEvents.get('paris-6')).toEqual(['lost rome']);
});

test('a member that was away learns that a zone has returned meanwhile', () => {
  const { sim, lines, zoneEvents, whileAway } = start();
  lines.cut.add('rome');
  sim.run(10_000);
  whileAway(() => lines.cut.clear());
  for (const name of ['paris-0', 'paris-6']) expect(zoneEvents.get(name)).toEqual(['lost rome', 'back rome']);
});

test('a zone that returns is not lost again by a relay that has not heard it yet', () => {
  const { sim, lines, zoneEvents } = zonedCluster({ sizes: [4, 4], history: 0 });
  lines.cut.add('rome');
  // The pauses shift the relays' heartbeats against each other.
  for (const i of [0, 1, 2]) for (const zone of ['paris', 'rome']) sim.pause(`${zone}-${i}`, 1000 + 300 * i);
  sim.run(20_000);
  lines.cut.clear();
  sim.run(5000);
  for (const { name } of sim.up) {
    const other = name.startsWith('rome') ? 'paris' : 'rome';
    expect(zoneEvents.get(name), name).toEqual([`lost ${other}`, `back ${other}`]);
  }
});

test('an outage that the relays know nothing of ends only on the report of one that hears the zone', () => {
  const [member, relay] = [new ZoneLink(0), new ZoneLink(1000)];
  member.setEpoch(0, 1);
  expect(member.epochOfReturn(relay.report(1000))).toBeUndefined();
  relay.onHeartbeat(2000, true, true);
  relay.roundTripMs = 80;
  expect(member.epochOfReturn(relay.report(2500))).toBe(2);
  expect(member.epochOfReturn(relay.report(9000))).toBeUndefined();
});
