// The last check of a trial: whatever its faults have started has ended with them.
import { packetsIn } from '../checkers/calm.ts';
import { RejoinPings } from '../checkers/rejoin-pings.ts';
import type { SimNode } from '../node/sim-node.ts';
import type { Simulation } from '../simulation.ts';

/** Traffic is measured in windows of this length, ms. One of the first WINDOWS must begin a run of idle ones. */
const WINDOW_MS = 5000;
const WINDOWS = 12;
/** The length of that run. A single idle window may be just the pause between two retries. */
const IDLE_WINDOWS = 3;
/** A member's streams without any program: two watch connections, and two state exchanges. */
const OWN_STREAMS = 4;
/** Programs add a link of their own and one of the engine, in each direction. */
const LINKS_PER_PEER = 4;

/** What a trial's programs do while they are idle, for each member and second. */
export interface IdleBudget {
  /** Packets and writes to streams, besides those of the failure detector and the keepalives of links. */
  readonly messages: number;
  /** The operations of a database, and a function that counts them. */
  readonly queries?: { readonly most: number; count(): number };
}

/** Runs the simulation until it is idle. Throws when that does not happen. */
export function checkIdle(simulation: Simulation, budget: IdleBudget): void {
  for (const ms of untilIdle(simulation, budget, 0)) simulation.run(ms);
}

/** Like checkIdle(), for a trial whose programs await promises. */
export async function checkIdleAsync(simulation: Simulation, budget: IdleBudget): Promise<void> {
  for (const ms of untilIdle(simulation, budget, LINKS_PER_PEER)) await simulation.runAsync(ms);
}

/** Yields the time that the caller must let pass. */
function* untilIdle(
  simulation: Simulation,
  { messages, queries }: IdleBudget,
  linksPerPeer: number,
): Generator<number> {
  let writes = 0;
  // Loss is a fault too.
  simulation.network.clear();
  simulation.network.options = { ...simulation.network.options, loss: 0, duplication: 0 };
  simulation.rule(({ kind }) => {
    if (kind !== 'packet') writes++;
    return undefined;
  });
  const total = (perNode: (node: SimNode) => number): number =>
    Math.ceil(simulation.up.reduce((sum, node) => sum + perNode(node), 0));
  for (let [window, idle] = [1, 0]; idle < IDLE_WINDOWS; window++) {
    const before = { sent: simulation.packetsSent + writes, asked: queries?.count() ?? 0 };
    const rejoinPings = new RejoinPings(simulation);
    yield WINDOW_MS;
    const sent = simulation.packetsSent + writes - before.sent - rejoinPings.count(simulation);
    const asked = (queries?.count() ?? 0) - before.asked;
    // Each end of a link sends a keepalive every second.
    const sentMax = total((node) => packetsIn(node, WINDOW_MS) + ((messages + node.streams.size) * WINDOW_MS) / 1000);
    const askedMax = total(() => ((queries?.most ?? 0) * WINDOW_MS) / 1000);
    const streamsMax = total(() => OWN_STREAMS + linksPerPeer * (simulation.up.length - 1));
    const counts: [count: number, most: number, what: string][] = [
      [total((node) => node.streams.size), streamsMax, 'open streams'],
      [sent, sentMax, `messages in ${WINDOW_MS} ms`],
      [asked, askedMax, `queries in ${WINDOW_MS} ms`],
    ];
    const excess = counts.find(([count, most]) => count > most);
    idle = excess ? 0 : idle + 1;
    if (!excess || window < WINDOWS) continue;
    const [count, most, what] = excess;
    const when = `${(window * WINDOW_MS) / 1000} s after the last fault`;
    throw new Error(`idle: ${when}, ${simulation.up.length} members have ${count} ${what}, expected at most ${most}`);
  }
}

/** A relay sends a heartbeat to two relays of its zone and to each other zone, and answers as many. */
export function relayMessages(zones: number): number {
  return zones > 0 ? 2 * (zones + 1) : 0;
}
