import { transmitLimit } from '../../protocol/base/math.ts';
import type { GossipEvent } from '../../protocol/base/types.ts';
import { PROOF_PERIODS } from '../../protocol/detector/round-robin.ts';
import type { SimNode } from '../node/sim-node.ts';
import type { Checker, Simulation } from '../simulation.ts';
import { RejoinPings } from './rejoin-pings.ts';

/**
 * Checks that nothing happens without failures (SWIM §2.2): from `begin()` to `end()` no events about
 * members, and about one ping and one ack per member and period. Members of the fast profile also send a
 * heartbeat in each ring interval, and a ping in one of PROOF_PERIODS. Use it in a network without losses,
 * after all nodes agree and all updates have been sent.
 */
export class CalmChecker implements Checker {
  readonly name = 'calm';
  #since:
    | {
        readonly nowMs: number;
        readonly packets: number;
        readonly nodes: ReadonlyMap<string, SimNode>;
        readonly rejoinPings: RejoinPings;
      }
    | undefined;

  /** Starts the check. */
  begin(simulation: Simulation): void {
    const { nowMs, packetsSent, nodes } = simulation;
    this.#since = { nowMs, packets: packetsSent, nodes, rejoinPings: new RejoinPings(simulation) };
  }

  event(node: SimNode, event: GossipEvent, nowMs: number): void {
    if (this.#since === undefined || !('member' in event) || event.type === 'probe') return;
    // Ignore events about spoofed members: nodes that list one as dead and nodes that list it as left converge at their
    // next exchange.
    if (!this.#since.nodes.has(event.member.name)) return;
    throw new Error(
      `${this.name}: at ${nowMs} ms ${node.name} heard "${event.type}" of ${event.member.name}, and nothing had happened`,
    );
  }

  /**
   * Throws when more packets were sent than probing needs. `periodMs` is the shortest protocol period of all
   * nodes' clocks.
   */
  end(simulation: Simulation, periodMs: number): void {
    const since = this.#since;
    if (since === undefined) throw new Error('hearsay: begin() comes first');
    this.#since = undefined;
    const members = simulation.up.length;
    // A period that has only begun counts as a whole one.
    const periods = Math.ceil((simulation.nowMs - since.nowMs) / periodMs) + 1;
    let most = 0;
    if (members > 1) {
      for (const node of simulation.up) most += packetsIn(node, periods * periodMs);
      // Allow for some gossip: a member may have missed updates about another member's process. It finds that out with
      // a ping and gossips the update, which may be new to one or two other members as well.
      const { retransmitMult } = (simulation.up[0] as SimNode).engine.config;
      most += 2 * transmitLimit(retransmitMult, members);
    }
    const sent = simulation.packetsSent - since.packets - since.rejoinPings.count(simulation);
    if (sent > most)
      throw new Error(
        `${this.name}: ${sent} packets in ${periods} periods of ${members} members, expected at most ${Math.ceil(most)}`,
      );
  }
}

/** How many packets a member sends in this time when nothing happens, including answers to them. */
function packetsIn({ engine }: SimNode, ms: number): number {
  const { probeIntervalMs, ringIntervalMs } = engine.config;
  const ring = ringIntervalMs > 0 ? ms / ringIntervalMs + (2 * ms) / probeIntervalMs / PROOF_PERIODS : 0;
  return (2 * ms) / probeIntervalMs + ring;
}
