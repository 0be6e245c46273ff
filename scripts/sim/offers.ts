// A trial in which members change, grow and remove instances across the limit of their rows, while packets are lost,
// processes restart, the network splits and a memberlist member comes and goes. The tests and `make sim-mixed` use it.
import { Prng } from '../../src/core/util/prng.ts';
import type { Registration } from '../../src/features/registry/registration.ts';
import type { Registry } from '../../src/features/registry/registry.ts';
import { Simulation } from '../../src/lab/sim/simulation.ts';

const SERVICE = 'web';
const STEPS = 150;
/** After the last fault, all must agree within this time, ms. It includes the return of members that were dead. */
const AGREE_MS = 90_000;

interface Process {
  readonly registry: Registry;
  /** The open registrations, by the id of their instance. */
  readonly own: Map<string, { readonly registration: Registration; readonly id: string; size: number }>;
}

class OffersTrial {
  readonly #random: Prng;
  readonly #sim: Simulation;
  readonly #names: readonly string[];
  readonly #processes = new Map<string, Process>();
  #problem: string | undefined;
  #heal: (() => void) | undefined;
  #ids = 0;

  constructor(seed: number) {
    this.#random = new Prng(seed);
    this.#sim = new Simulation({ seed, profile: 'fast', history: 0 });
    this.#names = Array.from({ length: this.#pick([3, 6, 12]) }, (_, i) => `n${i}`);
    const zones = this.#pick([0, 0, 3]);
    for (const [i, name] of this.#names.entries())
      this.#sim.addNode(name, { seeds: ['n0', 'n1'], zone: zones > 0 ? `z${i % zones}` : undefined });
  }

  async run(): Promise<string | undefined> {
    const sim = this.#sim;
    sim.joinAll();
    for (const name of this.#names) this.#open(name);
    sim.network.options = { ...sim.network.options, loss: this.#pick([0, 0.03, 0.15]) };
    for (let step = 0; step < STEPS && !this.#problem; step++) {
      await (this.#random.below(25) === 0 ? this.#fault() : this.#change());
      await sim.runAsync(this.#pick([0, 1, 10, 100, 300]));
    }
    this.#heal?.();
    sim.network.options = { ...sim.network.options, loss: 0 };
    for (let ms = 0; ms < AGREE_MS && this.#difference(); ms += 250) await sim.runAsync(250);
    const problem = this.#problem ?? this.#difference();
    for (const { name } of sim.up) sim.crash(name);
    return problem;
  }

  #pick<T>(values: readonly T[]): T {
    return values[this.#random.below(values.length)] as T;
  }

  async #change(): Promise<void> {
    const name = this.#pick(this.#names);
    const { registry, own } = this.#processes.get(name) as Process;
    const [instance, one] = own.size > 0 && this.#random.below(3) > 0 ? this.#pick([...own]) : [];
    const size = this.#random.below(12) === 0 ? this.#random.below(900) : this.#random.below(40);
    const id = one?.id ?? `${this.#ids++}`;
    const announcement = { name: SERVICE, id, port: 1000 + Number(id), meta: { text: 'x'.repeat(size) } };
    if (instance === undefined || one === undefined) {
      const registration = await registry.announce(announcement, 'passing');
      own.set(`${name}/${registration.key}`, { registration, id, size });
    } else if (this.#random.below(3) === 0) {
      own.delete(instance);
      await one.registration.close();
    } else {
      one.size = size;
      one.registration.replace(announcement);
      one.registration.set(this.#pick(['passing', 'warning', 'critical'] as const));
    }
  }

  #fault(): void {
    const sim = this.#sim;
    const name = this.#pick(this.#names.slice(1));
    const kind = this.#pick(['restart', 'restart', 'split', 'memberlist']);
    if (kind === 'restart') {
      sim.crash(name, { closeSockets: true });
      sim.restart(name);
      this.#open(name);
    } else if (kind === 'split') {
      this.#heal?.();
      this.#heal = this.#heal ? undefined : sim.partition([name]);
    } else if (!sim.nodes.has('plain')) sim.addNode('plain', { seeds: ['n0'], tuning: { extensions: false } });
    else if (sim.node('plain').isUp) sim.crash('plain');
  }

  /** Opens a registry, and checks after each of its changes that no instance has vanished or doubled. */
  #open(name: string): void {
    const cluster = this.#sim.cluster(name);
    const process: Process = { registry: cluster.registry({ massLoss: false }), own: new Map() };
    this.#processes.set(name, process);
    const seen = new Map<string, string>();
    cluster.on('dead', (dead) => {
      for (const [id, member] of seen) if (member === dead.name) seen.delete(id);
    });
    const check = (): void => {
      if (this.#processes.get(name) !== process) return;
      const all = process.registry.all(SERVICE);
      const ids = new Set(all.map(({ id }) => id));
      if (ids.size < all.length) this.#problem ??= `${name} lists an instance twice`;
      for (const [id, member] of seen)
        if (!ids.has(id) && this.#processes.get(member)?.own.has(id))
          this.#problem ??= `${id} has vanished at ${name} after ${this.#sim.nowMs} ms`;
      seen.clear();
      for (const { id, member } of all) seen.set(id, member);
    };
    process.registry.follow(() => queueMicrotask(check));
  }

  #difference(): string | undefined {
    const expected = [...this.#processes.values()]
      .flatMap(({ own }) => [...own].map(([id, { registration, size }]) => `${id} ${registration.status} ${size}`))
      .sort();
    for (const [name, { registry }] of this.#processes) {
      const listed = registry
        .all(SERVICE)
        .map(({ id, ownStatus, meta }) => `${id} ${ownStatus} ${String(meta['text']).length}`);
      const wrong = [
        ...expected.filter((one) => !listed.includes(one)),
        ...listed.filter((one) => !expected.includes(one)),
      ];
      if (wrong.length > 0) return `${name} still differs in ${wrong.join(', ')}`;
    }
    return undefined;
  }
}

export async function runOffersTrial(seed: number): Promise<{ readonly problem: string | undefined }> {
  return { problem: await new OffersTrial(seed).run() };
}
