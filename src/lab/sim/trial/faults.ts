import type { MemberInfo } from '../../../core/protocol/base/types.ts';
import type { Address } from '../../../core/util/address.ts';
import { bytesOf } from '../../../core/util/bytes.ts';
import { Prng } from '../../../core/util/prng.ts';
import { encodeCompound } from '../../../core/wire/compound.ts';
import { EXT, STATUS } from '../../../core/wire/constants.ts';
import {
  encodeAlive,
  encodeDead,
  encodeNodeState,
  encodePushPullHeader,
  encodeSuspect,
  type NodeState,
} from '../../../core/wire/messages.ts';
import { flipFlop, lossAt, oneWay, slow } from '../network/network.ts';
import type { Simulation } from '../simulation.ts';
import { type Fault, SAFETY_PERIODS } from './parameters.ts';

/** Maximum number of messages that one node broadcasts at once: more than its queue can hold. */
const FLOOD_MAX = 200;
const LIES_PER_PERIOD = 2;

/** Something to do at a certain time, in ms from the start of the safety phase. */
export interface Moment {
  readonly atMs: number;
  act(): void;
}

/** The source address of forged datagrams. No node has it. */
const LIAR: Address = { ip: Uint8Array.of(10, 255, 255, 255), port: 7946 };
const VSN = Uint8Array.of(1, 5, 2, 0, 0, 0);
const INCARNATION_MAX = 0xffffffff;
/** Number of spoofed members in one forged datagram. */
const MADE_UP = 12;
const MESSAGE_BYTES_MAX = 2048;

/**
 * The kinds of lies that an unknown sender can tell about a member in an unencrypted cluster. With encryption, only a
 * malicious member can tell them.
 */
const LIES = ['death', 'suspicion', 'departure', 'metadata', 'address', 'members'] as const;

/** A datagram with a random forged update about a member. `liar` is the name that the accuser gives. */
function drawLie(prng: Prng, victim: MemberInfo, liar = 'somebody'): Uint8Array {
  const pick = <T>(list: readonly T[]): T => list[prng.below(list.length)] as T;
  const node = bytesOf(victim.name);
  const from = bytesOf(liar);
  const incarnation = drawIncarnation(prng, victim);
  const alive = (addr: Uint8Array, meta: string): Uint8Array =>
    message((out) =>
      encodeAlive(out, 0, { incarnation, node, addr, port: victim.address.port, meta: bytesOf(meta), vsn: VSN }),
    );
  switch (pick(LIES)) {
    case 'death':
      return message((out) => encodeDead(out, 0, { incarnation, node, from }));
    case 'suspicion':
      return message((out) => encodeSuspect(out, 0, { incarnation, node, from }));
    case 'departure':
      return message((out) => encodeDead(out, 0, { incarnation, node, from: node }));
    case 'metadata':
      return alive(victim.address.ip, `forged ${prng.below(1000)}`);
    case 'address':
      return alive(LIAR.ip, '');
    case 'members':
      return madeUpMembers(prng.below(1 << 16), MADE_UP, prng.below(2) === 0);
  }
}

/**
 * The list of members that a malicious member sends over a stream. Half of the entries are true. Some lists also have a
 * member that does not exist.
 */
function drawFalseState(prng: Prng, victims: readonly MemberInfo[]): Uint8Array {
  const entries = victims.map((victim): NodeState => {
    const isTrue = prng.below(2) === 0;
    return {
      name: bytesOf(victim.name),
      addr: prng.below(8) === 0 ? LIAR.ip : victim.address.ip,
      port: victim.address.port,
      meta: prng.below(4) === 0 ? bytesOf(`forged ${prng.below(1000)}`) : victim.meta,
      incarnation: isTrue ? victim.incarnation : drawIncarnation(prng, victim),
      state: isTrue ? victim.status : prng.below(STATUS.left + 1),
      vsn: VSN,
      // Random capability flags can claim that the member is stalled, or runs another profile.
      ext: prng.below(4) === 0 ? (prng.next() | EXT.present) >>> 0 : 0,
    };
  });
  if (prng.below(4) === 0) {
    const name = bytesOf(`made-up-${prng.below(1 << 16)}`);
    entries.push({ name, addr: LIAR.ip, port: 1, meta: null, incarnation: 1, state: STATUS.alive, vsn: VSN });
  }
  const out = new Uint8Array((entries.length + 1) * MESSAGE_BYTES_MAX);
  let end = encodePushPullHeader(out, 0, { nodes: entries.length, userStateLength: 0, join: prng.below(2) === 0 });
  for (const entry of entries) end = encodeNodeState(out, end, entry);
  return out.slice(0, end);
}

function drawIncarnation(prng: Prng, { incarnation: known }: MemberInfo): number {
  const all = [known, known + 1, known + 7, known + 2 ** 25, INCARNATION_MAX - 1, INCARNATION_MAX];
  return Math.min(INCARNATION_MAX, all[prng.below(all.length)] as number);
}

/** A datagram with `count` members that do not exist, each with its own name and address. */
export function madeUpMembers(first: number, count: number, isFast = false): Uint8Array {
  const parts = Array.from({ length: count }, (_, i) => {
    const id = first + i;
    return message((out) =>
      encodeAlive(out, 0, {
        incarnation: 1,
        node: bytesOf(`made-up-${id}`),
        addr: Uint8Array.of(10, 200 + (id >> 16), (id >> 8) & 255, id & 255),
        port: 7946,
        meta: null,
        vsn: VSN,
        ext: isFast ? EXT.present | EXT.fast : 0,
      }),
    );
  });
  const out = new Uint8Array(65_507);
  return out.slice(0, encodeCompound(out, 0, parts));
}

function message(encode: (out: Uint8Array) => number): Uint8Array {
  const out = new Uint8Array(MESSAGE_BYTES_MAX);
  return out.subarray(0, encode(out));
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
