// A mass start in virtual time: members that share a slow CPU start or register at once, with one instance each. The
// tests and `make sim-mixed` use it.
import type { Registry } from '../../src/features/registry/registry.ts';
import { Simulation } from '../../src/lab/sim/simulation.ts';

export const SERVICE = 'web';
const STEP_MS = 50;
const SETTLE_MS = 3000;
const LIMIT_MS = 120_000;

export interface Setting {
  readonly seed: number;
  readonly members: number;
  /** 0 = members without a zone. */
  readonly zones: number;
  /** The CPU that all members share after shareCpu(). */
  readonly cores: number;
  /** The share of packets that are lost. */
  readonly loss?: number;
  /** The members follow the rules for `thread: 'inline'`. */
  readonly isInline?: boolean;
}

export class Fleet {
  readonly sim: Simulation;
  /** The registries of the members that are running. */
  readonly registries = new Map<string, Registry>();
  /** Dead events about members that are running, as "observer: member". */
  readonly falseDeaths: string[] = [];
  readonly #setting: Setting;

  constructor(setting: Setting) {
    this.#setting = setting;
    this.sim = new Simulation({ seed: setting.seed, profile: 'fast', history: 0, network: { loss: setting.loss } });
    this.sim.check({
      name: 'false deaths',
      event: ({ name }, event) => {
        if (event.type === 'dead' && this.sim.node(event.member.name).isUp)
          this.falseDeaths.push(`${name}: ${event.member.name}`);
      },
    });
  }

  /** Creates an idle cluster without maps. Members of different releases cannot be `acquainted`, and have to join. */
  form(how: 'acquainted' | 'joined'): this {
    for (let index = 0; index < this.#setting.members; index++) this.#add(index, []);
    if (how === 'acquainted') this.sim.acquaint();
    else this.sim.joinAll();
    this.sim.run(SETTLE_MS);
    return this;
  }

  /** From now on, the members share the CPU of the setting. */
  shareCpu(): void {
    this.sim.shareCpu(this.#setting.cores);
  }

  /** The members register in the same instant. */
  async register(names: Iterable<string> = this.sim.nodes.keys()): Promise<void> {
    await Promise.all([...names].map((name) => this.registryOf(name).register({ name: SERVICE, port: 8080 })));
  }

  /** Starts all members in `lanes` sequences. Each member registers when it has joined, and then the next one starts. */
  async startInTurn(lanes: number, registers = true): Promise<void> {
    const first = this.#add(0, []);
    this.shareCpu();
    if (registers) await this.register([first.name]);
    const lane = async (from: number): Promise<void> => {
      for (let index = from; index < this.#setting.members; index += lanes) {
        const { engine, name } = this.join(index);
        await this.sim.untilAsync(() => engine.memberCount > 1, LIMIT_MS);
        if (registers) await this.register([name]);
      }
    };
    await Promise.all(Array.from({ length: lanes }, (_, index) => lane(1 + index)));
  }

  /** Starts a member on the CPU of the others, with n0 as its seed. */
  join(index: number): ReturnType<Simulation['addNode']> {
    const node = this.#add(index, ['n0']);
    node.cpu = this.sim.node('n0').cpu;
    return node;
  }

  registryOf(name: string): Registry {
    const registry = this.registries.get(name) ?? this.sim.cluster(name).registry();
    this.registries.set(name, registry);
    return registry;
  }

  crash(name: string, closeSockets: boolean): void {
    this.registries.delete(name);
    this.sim.crash(name, { closeSockets });
  }

  /** Lets time pass until the condition has held at every registry. Returns the time that this took, ms. */
  async everywhere(holds: (registry: Registry, name: string) => boolean): Promise<number> {
    const fromMs = this.sim.nowMs;
    for (const [name, registry] of this.registries) {
      while (!holds(registry, name)) {
        if (this.sim.nowMs - fromMs > LIMIT_MS) throw new Error(`${name} still differs after ${LIMIT_MS} ms`);
        await this.sim.runAsync(STEP_MS);
      }
    }
    return this.sim.nowMs - fromMs;
  }

  untilAllListAll(): Promise<number> {
    return this.everywhere((registry) => registry.instances(SERVICE).length === this.registries.size);
  }

  #add(index: number, seeds: readonly string[]): ReturnType<Simulation['addNode']> {
    const { isInline, zones } = this.#setting;
    const zone = zones > 0 ? `z${index % zones}` : undefined;
    return this.sim.addNode(`n${index}`, { seeds, zone, tuning: isInline ? { isInline } : undefined });
  }
}

/** All must list all after a mass start. The seed chooses the order of starts, the zones and the loss of packets. */
export async function runMassStartTrial(seed: number): Promise<{ readonly problem?: string }> {
  const hasZones = seed % 4 < 2;
  const fleet = new Fleet({
    seed,
    members: 240,
    zones: hasZones ? 3 : 0,
    cores: 0.15,
    loss: seed % 3 === 0 ? 0.02 : 0,
  });
  try {
    if (seed % 2 === 0) await fleet.startInTurn(4);
    else {
      fleet.form('joined').shareCpu();
      await fleet.register();
    }
    await fleet.untilAllListAll();
  } catch (error) {
    return { problem: String(error) };
  }
  const [first] = fleet.falseDeaths;
  return first === undefined ? {} : { problem: `${fleet.falseDeaths.length} false dead events, first ${first}` };
}
