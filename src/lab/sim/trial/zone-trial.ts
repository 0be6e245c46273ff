import { sameEndpoint } from '../../../core/util/address.ts';
import { bytesEqual } from '../../../core/util/bytes.ts';
import { asIs, readOptions } from '../../../core/util/options.ts';
import { Prng } from '../../../core/util/prng.ts';
import { encodeTags } from '../../../core/wire/tags.ts';
import { zoneTags } from '../../../core/wire/zone.ts';
import type { Rule } from '../network/network.ts';
import type { Simulation } from '../simulation.ts';
import { type IdleBudget, relayMessages } from './idle.ts';
import { type Playable, play, type TrialOptions, type TrialReport } from './play.ts';

/** Faults are injected during the first phase of a trial, which lasts SAFETY_MS. One may begin every STEP_MS. */
const SAFETY_MS = 60_000;
const STEP_MS = 500;
/** Time limit until all members of the healed cluster agree, ms. */
const HEAL_BOUND_MS = 180_000;
const REST_MS = 30_000;
const SIZE_MAX = 7;

/** The parameters of a trial, drawn from its seed. The times of the faults are drawn separately. */
interface ZoneParameters {
  /** The number of members in each zone. `withoutZone` further members have no zone. */
  readonly sizes: readonly number[];
  readonly withoutZone: number;
  readonly profile: 'fast' | 'lan';
  /** The one-way latency between two zones, ms, and the fraction of packets between zones that are lost. */
  readonly lineMs: number;
  readonly loss: number;
  /** True when only the links between the zones fail. Then nobody may be suspected. */
  readonly isCalm: boolean;
  readonly faults: number;
}

function draw(prng: Prng): ZoneParameters {
  const pick = <T>(list: readonly T[]): T => list[prng.below(list.length)] as T;
  const isCalm = prng.below(3) === 0;
  const withoutZone = isCalm ? 0 : pick([0, 0, 1, 3]);
  return {
    sizes: Array.from({ length: 2 + prng.below(3) }, () => 1 + prng.below(SIZE_MAX)),
    withoutZone,
    profile: pick(['fast', 'fast', 'lan']),
    // Leave out the highest latency if some members have no zone. They probe members in all zones, and the `fast`
    // profile is not made for slow links.
    lineMs: pick(withoutZone > 0 ? [5, 40] : [5, 40, 150]),
    loss: pick([0, 0.02, 0.5]),
    isCalm,
    faults: 1 + prng.below(8),
  };
}

/**
 * One run of a cluster with zones, with parameters from a seed. Links between the zones break, in one
 * direction or both, and members crash, restart, pause, move to other zones and change their tags. Then
 * everything works again, and all members must agree within a time limit. After that nothing may happen any
 * more. In some trials only the links fail; then nobody may be suspected at all.
 */
export function runZoneTrial(seed: number, options: TrialOptions = {}): TrialReport {
  readOptions('runZoneTrial()', options, asIs(['backend', 'trace']));
  const prng = new Prng(seed ^ 0x7a_6f_6e_65);
  const parameters = draw(prng);
  const { sizes, withoutZone, profile, loss } = parameters;
  const { trial, outcome } = play(
    { seed, profile, rejoinIntervalMs: 5000 },
    options,
    (simulation) => new ZoneTrial(simulation, parameters, prng),
  );
  const nodes = sizes.reduce((sum, size) => sum + size, withoutZone);
  return {
    parameters: { seed, nodes, profile, tuning: {}, lanNodes: [], clockRates: [], network: { loss }, faults: [] },
    details: trial.story,
    boundMs: HEAL_BOUND_MS,
    ...outcome,
  };
}

class ZoneTrial implements Playable {
  healMs = 0;
  /** A human-readable log of the trial's parameters and faults. */
  readonly story: string[] = [];
  readonly #simulation: Simulation;
  readonly #parameters: ZoneParameters;
  readonly #prng: Prng;
  /** The zone of each node when it was started, '' for none. */
  readonly #zones = new Map<string, string>();
  /** Links between zones that are cut, as 'from to'. */
  readonly #cut = new Set<string>();
  #loss: number;

  constructor(simulation: Simulation, parameters: ZoneParameters, prng: Prng) {
    this.#simulation = simulation;
    this.#parameters = parameters;
    this.#prng = prng;
    this.#loss = parameters.loss;
    this.story.push(JSON.stringify(parameters));
  }

  get idle(): IdleBudget {
    return { messages: 1 + relayMessages(this.#parameters.sizes.length) };
  }

  run(): void {
    const { sizes, withoutZone } = this.#parameters;
    const simulation = this.#simulation;
    simulation.rule(this.#line);
    const seeds = sizes.flatMap((size, i) => Array.from({ length: size }, (_, n) => `z${i}-${n}`));
    for (const [i, size] of [...sizes, withoutZone].entries()) {
      const zone = i < sizes.length ? `z${i}` : '';
      for (let n = 0; n < size; n++) {
        const name = `${zone || 'none'}-${n}`;
        const clockRate = this.#prng.below(2) === 0 ? 1 : 0.99 + 0.02 * this.#prng.unit();
        this.#zones.set(name, zone);
        simulation.addNode(name, { clockRate, seeds, ...(zone && { zone }) });
      }
    }
    simulation.joinAll();
    // Let the zones learn of each other first. A zone can be reported as unreachable only after it has been reached.
    simulation.run(5000);
    this.#safety();
    this.#heal();
    this.#rest();
  }

  readonly #line: Rule = ({ from, to, kind }, random) => {
    const [a, b] = [this.#zones.get(from), this.#zones.get(to)];
    if (a === b) return undefined;
    const isLost = kind === 'packet' && random.unit() < this.#loss;
    return isLost || this.#cut.has(`${a} ${b}`) ? 'drop' : { delayMs: this.#parameters.lineMs };
  };

  #safety(): void {
    const simulation = this.#simulation;
    const startMs = simulation.nowMs;
    const joined = simulation.up.map(({ events }) => events.length);
    const plan = Array.from({ length: this.#parameters.faults }, () => ({
      atMs: startMs + this.#prng.below(SAFETY_MS),
      lastsMs: 1000 + this.#prng.below(SAFETY_MS),
    })).sort((a, b) => a.atMs - b.atMs);
    const ends: { readonly atMs: number; readonly act: () => void }[] = [];
    while (simulation.nowMs < startMs + SAFETY_MS) {
      while ((plan[0]?.atMs ?? Number.POSITIVE_INFINITY) <= simulation.nowMs) {
        const { lastsMs } = plan.shift() as (typeof plan)[number];
        ends.push({ atMs: simulation.nowMs + lastsMs, act: this.#begin(lastsMs) });
      }
      for (const end of ends.splice(0)) {
        if (end.atMs <= simulation.nowMs) end.act();
        else ends.push(end);
      }
      simulation.run(STEP_MS);
    }
    for (const { act } of ends) act();
    if (!this.#parameters.isCalm) return;
    for (const [i, { name, events }] of simulation.up.entries()) {
      const event = events.slice(joined[i]).find(({ type }) => type === 'suspect' || type === 'dead');
      if (event && 'member' in event)
        throw new Error(`calm: ${name} reported ${event.type} ${event.member.name}, but only WAN links had failed`);
    }
  }

  /** Begins a fault. Returns the function that ends it. */
  #begin(lastsMs: number): () => void {
    const simulation = this.#simulation;
    const pick = <T>(list: readonly T[]): T => list[this.#prng.below(list.length)] as T;
    const zones = [...new Set(this.#zones.values())];
    const kind = this.#parameters.isCalm ? this.#prng.below(3) : this.#prng.below(8);
    const zone = pick(zones);
    const { name } = pick([...simulation.nodes.values()]);
    const record = (text: string): void =>
      void this.story.push(`${Math.round(simulation.nowMs)} ms: ${text}, ${lastsMs} ms`);
    const cut = (pairs: readonly string[]): (() => void) => {
      for (const pair of pairs) this.#cut.add(pair);
      return () => {
        for (const pair of pairs) this.#cut.delete(pair);
      };
    };
    switch (kind) {
      case 0:
        record(`${zone || 'members without a zone'} cut off`);
        return cut(zones.flatMap((other) => [`${zone} ${other}`, `${other} ${zone}`]));
      case 1: {
        const other = pick(zones);
        record(`nothing passes from ${zone} to ${other}`);
        return cut([`${zone} ${other}`]);
      }
      case 2:
        record('half of all packets lost on the WAN links');
        this.#loss = 0.5;
        return () => {
          this.#loss = this.#parameters.loss;
        };
      case 3:
      case 4:
        record(`${name} crashes and restarts`);
        simulation.crash(name);
        return () => {
          if (!simulation.node(name).isUp) this.#restart(name);
        };
      case 5:
        record(`${name} is paused`);
        if (simulation.node(name).isUp) simulation.pause(name, Math.min(lastsMs, 10_000));
        return () => {};
      default: {
        const its = this.#zones.get(name) as string;
        if (its === '' || !simulation.node(name).isUp) return () => {};
        // The member claims to be in another zone, and to have started very long ago.
        record(`${name} says that it is in ${zone || its}`);
        this.#setTags(name, zone || its, 0);
        return () => {
          if (simulation.node(name).isUp) this.#setTags(name, its, 1);
        };
      }
    }
  }

  #setTags(name: string, zone: string, startedS: number): void {
    const meta = encodeTags(zoneTags(zone, startedS));
    this.#simulation.act(name, (engine, nowMs) => engine.setMeta(nowMs, meta));
  }

  #restart(name: string): void {
    const simulation = this.#simulation;
    simulation.restart(name);
    const [other] = simulation.up.filter((node) => node.name !== name);
    if (other) simulation.act(name, (engine, nowMs) => engine.join(nowMs, [other.address]));
  }

  #heal(): void {
    const simulation = this.#simulation;
    this.#loss = 0;
    const startMs = simulation.nowMs;
    while (!this.#agrees()) {
      if (simulation.nowMs - startMs >= HEAL_BOUND_MS) throw new Error(this.#disagreement());
      simulation.run(1000);
    }
    this.healMs = simulation.nowMs - startMs;
  }

  /** True when every node's row about each member matches what that member says about itself. */
  #agrees(): boolean {
    return this.#simulation.isConverged() && this.#difference() === undefined;
  }

  #difference(): string | undefined {
    const { up } = this.#simulation;
    for (const { name, address, engine } of up) {
      for (const node of up) {
        const member = node.member(name);
        const isRight =
          member?.status === 0 &&
          sameEndpoint(member.address, address) &&
          member.incarnation === engine.self.incarnation &&
          bytesEqual(member.meta, engine.self.meta);
        if (!isRight)
          return `${node.name} knows ${name} with status ${member?.status}, incarnation ${member?.incarnation}, not ${engine.self.incarnation}`;
      }
    }
    return undefined;
  }

  #disagreement(): string {
    const { up } = this.#simulation;
    const wrong = up.filter(({ engine }) => engine.aliveCount !== up.length);
    const counts = wrong.map(({ name, engine }) => `${name} sees ${engine.aliveCount}`).join(', ');
    return `agreement: ${up.length} members did not agree within ${HEAL_BOUND_MS} ms: ${counts || this.#difference()}`;
  }

  #rest(): void {
    const simulation = this.#simulation;
    simulation.run(REST_MS / 2);
    const counts = simulation.up.map(({ events }) => events.length);
    simulation.run(REST_MS);
    for (const [i, { name, events }] of simulation.up.entries()) {
      const event = events.slice(counts[i]).find((one) => 'member' in one);
      if (event && 'member' in event)
        throw new Error(`rest: ${name} reported ${event.type} ${event.member.name} although nothing happened`);
    }
    if (!this.#agrees()) throw new Error(`agreement: all agreed, and then no more: ${this.#difference()}`);
  }
}
