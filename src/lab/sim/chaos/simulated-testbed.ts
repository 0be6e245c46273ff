import { keyArgument } from '../../../cluster/input/arguments.ts';
import { Keyring } from '../../../core/wire/keyring.ts';
import type { Simulation } from '../simulation.ts';
import { type Operation, type ProcessId, Program, type Report, type View } from './program.ts';
import type { NetworkFaults, Placement, Testbed } from './testbed.ts';

/** Time between the starts of two processes, ms. */
const START_MS = 5;

/** Runs the members of a chaos run in a simulation. */
export class SimulatedTestbed implements Testbed {
  readonly #simulation: Simulation;
  readonly #programs = new Map<string, Program>();

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
  }

  get nowMs(): number {
    return this.#simulation.nowMs;
  }

  wait(ms: number): Promise<void> {
    return this.#simulation.runAsync(ms);
  }

  start(placement: Placement, processId: ProcessId, report: (report: Report) => void): Promise<void> {
    const { name, seeds, isMoved = false, key } = placement;
    const simulation = this.#simulation;
    if (simulation.nodes.has(name)) simulation.restart(name, { elsewhere: isMoved });
    else simulation.addNode(name, { seeds, ...(key && { tuning: { keyring: keyringOf(key) } }) });
    this.#programs.set(name, new Program(simulation.cluster(name), processId, report));
    return this.wait(START_MS);
  }

  async stop(name: string, how: 'leave' | 'kill'): Promise<void> {
    this.#programs.delete(name);
    if (how === 'leave') await this.#simulation.cluster(name).leave();
    else this.#simulation.crash(name);
    this.setClock(name, 0);
  }

  pause(name: string, ms: number): void {
    this.#simulation.pause(name, ms);
  }

  setClock(name: string, errorMs: number): void {
    this.#simulation.node(name).clockErrorMs = errorMs;
  }

  starvedMs(): number {
    return 0;
  }

  async setNetwork({ isCut, loss = 0 }: NetworkFaults): Promise<void> {
    const { network } = this.#simulation;
    network.clear();
    network.options = { ...network.options, loss };
    if (isCut) network.add(({ from, to }) => (isCut(from, to) ? 'drop' : undefined));
  }

  perform(name: string, operation: Operation): void {
    this.#program(name).perform(operation);
  }

  async view(name: string): Promise<View> {
    return this.#program(name).view();
  }

  #program(name: string): Program {
    return this.#programs.get(name) as Program;
  }
}

function keyringOf(base64: string): Keyring {
  const key = keyArgument(base64);
  return Keyring.create([key], key);
}
