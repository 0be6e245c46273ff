// @module-tag long
import { expect, it } from 'vitest';
import { Fleet } from '../../../scripts/sim/mass-start.ts';
import { sum } from '../../helpers/simulations.ts';
import { SWEEP, sweep } from '../../helpers/sweep.ts';

const MEMBERS = 240;
/** Each member has to get each instance. */
const DELIVERIES = MEMBERS * MEMBERS;

it.for(sweep([1], [1, 2, 3, 4]))(
  'overloaded members in three zones that register at once need less than a packet per instance and member (seed %i)',
  SWEEP,
  async (seed) => {
    const fleet = new Fleet({ seed, members: MEMBERS, zones: 3, cores: 0.1 }).form('acquainted');
    const { sim } = fleet;
    const before = { packets: sim.packetsSent, messages: sum(sim, 'layerMessagesReceived') };
    fleet.shareCpu();
    await fleet.register();
    await fleet.untilAllListAll();
    expect(fleet.falseDeaths).toEqual([]);
    expect.soft(sim.packetsSent - before.packets).toBeLessThan(DELIVERIES);
    expect.soft(sum(sim, 'layerMessagesReceived') - before.messages).toBeLessThan(DELIVERIES);
  },
);
