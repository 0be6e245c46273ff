import { bytesOf } from '../../../core/util/bytes.ts';
import { Prng } from '../../../core/util/prng.ts';
import { flipFlop, lossAt, oneWay, slow } from '../network/network.ts';
import type { Simulation } from '../simulation.ts';
import { drawFalseState, drawLie, LIAR } from './lies.ts';
import { type Fault, SAFETY_PERIODS } from './parameters.ts';

/** Maximum number of messages that one node broadcasts at once: more than its queue can hold. */
const FLOOD_MAX = 200;
const LIES_PER_PERIOD = 2;

/** Something to do at a certain time, in ms from the start of the safety phase. */
export interface Moment {
  readonly atMs: number;
  act(): void;
}

/** The moments of a fault: what it does, and when. */
export function momentsOf(simulation: Simulation, fault: Fault, periodMs: number): Moment[] {
  const fromMs = fault.at * periodMs;
  const untilMs = Math.min(fromMs + fault.lasts * periodMs, SAFETY_PERIODS * periodMs);
  const [first] = fault.nodes as readonly [string];
  const isUp = (): boolean => simulation.node(first).isUp;
  const whileUp =
    (act: () => void): (() => void) =>
    () => {
      if (isUp()) act();
    };
  /** The two moments of a temporary fault. `begin` starts the fault and returns the function that ends it. */
  const lasting = (begin: () => () => void): Moment[] => {
    let end = (): void => {};
    return [
      {
        atMs: fromMs,
        act: () => {
          end = begin();
        },
      },
      { atMs: untilMs, act: () => end() },
    ];
  };
  switch (fault.kind) {
    case 'crash':
      return [{ atMs: fromMs, act: () => simulation.crash(first) }];
    case 'restart':
      return [
        { atMs: fromMs, act: () => simulation.crash(first) },
        { atMs: untilMs, act: () => startAgain(simulation, first) },
      ];
    case 'restart-elsewhere':
      return [
        { atMs: fromMs, act: () => simulation.crash(first) },
        { atMs: untilMs, act: () => startAgain(simulation, first, { elsewhere: true }) },
      ];
    case 'restart-remembering': {
      let incarnation = 0;
      return [
        {
          atMs: fromMs,
          act: whileUp(() => {
            incarnation = simulation.node(first).engine.self.incarnation;
            simulation.crash(first);
          }),
        },
        { atMs: untilMs, act: () => startAgain(simulation, first, { incarnation }) },
      ];
    }
    case 'pause':
      return [{ atMs: fromMs, act: whileUp(() => simulation.pause(first, untilMs - fromMs)) }];
    case 'starve':
      return lasting(() => simulation.starve(first, 1 + fault.strength * (periodMs / 50)));
    case 'partition':
      return lasting(() => simulation.partition(fault.nodes));
    case 'one-way': {
      const inside = new Set(fault.nodes);
      return lasting(() =>
        simulation.rule(
          oneWay(
            fault.nodes,
            [...simulation.nodes.keys()].filter((name) => !inside.has(name)),
          ),
        ),
      );
    }
    case 'flip-flop':
      return lasting(() => simulation.rule(flipFlop(fault.nodes, 2 * periodMs, periodMs)));
    case 'loss':
      return lasting(() => simulation.rule(lossAt(fault.nodes, fault.strength)));
    case 'slow':
      return lasting(() => simulation.rule(slow(fault.nodes, fault.strength * (periodMs / 2))));
    case 'leave':
      return [
        { atMs: fromMs, act: whileUp(() => simulation.act(first, (engine, now) => engine.leave(now))) },
        { atMs: Math.max(untilMs, fromMs + 5 * periodMs), act: () => simulation.crash(first) },
      ];
    case 'metadata':
      return [
        {
          atMs: fromMs,
          act: whileUp(() =>
            simulation.act(first, (engine, now) => engine.setMeta(now, bytesOf(`version ${fault.at}`))),
          ),
        },
      ];
    case 'broadcast': {
      const count = 1 + Math.floor(fault.strength * FLOOD_MAX);
      return [
        {
          atMs: fromMs,
          act: whileUp(() => {
            simulation.act(first, (engine, now) => {
              for (let i = 0; i < count; i += 2) {
                const data = bytesOf(`tree ${fault.at} ${i}`);
                engine.commandLayer(now, 'broadcast', 'send', { data, wantsReport: i % 4 === 0 });
              }
            });
            // Also broadcast by gossip. These messages fill the queue until the next packet is sent.
            simulation.act(first, (engine, now) => {
              for (let i = 0; i < count; i++) engine.broadcast(now, bytesOf(`news ${fault.at} ${i}`));
            });
          }),
        },
      ];
    }
    case 'accuse':
      // Make another node probe this one. If the probe gets no answer, a suspicion begins.
      return [
        {
          atMs: fromMs,
          act: () => {
            const accuser = simulation.up.find((node) => node.name !== first && node.member(first) !== undefined);
            if (accuser) simulation.act(accuser.name, (engine, now) => engine.forceProbe(now, first));
          },
        },
      ];
    case 'lies': {
      // An unknown sender who knows the cluster sends forged updates about one member, and invents other members.
      const prng = new Prng(Math.round(1000 * (fault.at + fault.strength)));
      const count = Math.max(1, Math.ceil(((untilMs - fromMs) / periodMs) * LIES_PER_PERIOD));
      return Array.from({ length: count }, (_, i) => ({
        atMs: fromMs + (i * periodMs) / LIES_PER_PERIOD,
        act: () => {
          const { up } = simulation;
          const listener = up[prng.below(Math.max(1, up.length))];
          const victim = listener?.member(first);
          if (listener === undefined || victim === undefined) return;
          const lie = drawLie(prng, victim);
          simulation.act(listener.name, (engine, now) => engine.handlePacket(now, LIAR, lie));
        },
      }));
    }
    case 'liar': {
      const prng = new Prng(Math.round(1000 * (fault.at + fault.strength)));
      const count = Math.ceil(((untilMs - fromMs) / periodMs) * LIES_PER_PERIOD);
      return Array.from({ length: count }, (_, i) => ({
        atMs: fromMs + (i * periodMs) / LIES_PER_PERIOD,
        act: whileUp(() => injectLie(simulation, first, prng)),
      }));
    }
  }
}

/** A member says something false to another one, in a packet or over a stream. */
function injectLie(simulation: Simulation, liar: string, prng: Prng): void {
  const listeners = simulation.up.filter(({ name }) => name !== liar);
  const listener = listeners[prng.below(Math.max(1, listeners.length))];
  const members = listener?.engine.members() ?? [];
  const victim = members[prng.below(Math.max(1, members.length))];
  if (listener === undefined || victim === undefined) return;
  const { address } = simulation.node(liar);
  if (prng.below(4) === 0) {
    const state = drawFalseState(prng, members);
    simulation.act(listener.name, (engine, now) => void engine.handleStream(now, address, state));
  } else {
    const lie = drawLie(prng, victim, liar);
    simulation.act(listener.name, (engine, now) => void engine.handlePacket(now, address, lie));
  }
}

function startAgain(simulation: Simulation, name: string, how?: Parameters<Simulation['restart']>[1]): void {
  if (simulation.node(name).isUp) return;
  simulation.restart(name, how);
}
