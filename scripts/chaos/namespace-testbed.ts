import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { mkdirSync, mkdtempSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import type { ClusterOptions } from 'hearsay';
import { socketPath } from '../../src/agent/system/places.ts';
import type { Operation, ProcessId, Report, View } from '../../src/lab/sim/chaos/program.ts';
import type { NetworkFaults, Placement, Testbed } from '../../src/lab/sim/chaos/testbed.ts';
import { AgentProcess } from './agent-process.ts';
import type { Host, Lan } from './lan.ts';
import { MemberProcess } from './member-process.ts';

/** What a scenario changes about a member. */
export interface MemberSetup {
  /** Options beside its name and seeds. */
  readonly options?: ClusterOptions;
  /** A command that runs the process, such as `taskset -c 0`. */
  readonly wrapper?: readonly string[];
}

/** Runs the members of a chaos run as processes of the installed package, each on a host of its own. */
export class NamespaceTestbed implements Testbed {
  readonly lan: Lan;
  /** The folder of the project that has installed the package. */
  readonly #project: string;
  readonly #folder: string;
  readonly #signal: AbortSignal;
  readonly #numbers = new Map<string, number>();
  readonly #hosts = new Map<string, Host>();
  readonly #setups = new Map<string, MemberSetup>();
  readonly #members = new Map<string, MemberProcess>();
  readonly #seeds = new Set<string>();
  readonly #children: ChildProcessWithoutNullStreams[] = [];
  /** The latest process of each name. */
  readonly #processes = new Map<string, ChildProcessWithoutNullStreams>();
  readonly #startMs = performance.now();
  #lastNumber = 0;
  #faults: NetworkFaults = {};

  /** `signal` ends all its processes and namespaces. */
  constructor(lan: Lan, project: string, signal: AbortSignal) {
    this.lan = lan;
    this.#project = project;
    this.#folder = mkdtempSync(join(project, 'hosts-'));
    this.#signal = signal;
    signal.addEventListener('abort', () => {
      for (const child of this.#children) child.kill('SIGKILL');
      lan.close();
    });
  }

  get nowMs(): number {
    return Math.round(performance.now() - this.#startMs);
  }

  wait(ms: number): Promise<void> {
    return setTimeout(ms, undefined, { signal: this.#signal });
  }

  /** Applies to the next starts of this member. */
  setUp(name: string, setup: MemberSetup): void {
    this.#setups.set(name, setup);
  }

  /** The address that the host of this name has, or will have. */
  ipOf(name: string, family?: 4 | 6): string {
    return this.lan.ipOf(this.#numberOf(name), family);
  }

  /** The host of this name. It is made at the first call. */
  async host(name: string, isBehindNat = false): Promise<Host> {
    if (!this.#hosts.has(name)) {
      this.#hosts.set(name, await this.lan.addHost(this.#numberOf(name), isBehindNat));
      if (this.#faults.isCut || this.#faults.loss) await this.setNetwork(this.#faults);
    }
    return this.#hosts.get(name) as Host;
  }

  /** Unplugs a host. The next one of this name has the same address. */
  async removeHost(name: string): Promise<void> {
    const host = this.#hosts.get(name);
    this.#hosts.delete(name);
    if (host) await this.lan.removeHost(host);
  }

  member(name: string): MemberProcess {
    const member = this.#members.get(name);
    if (!member) throw new Error(`no member with the name ${name} runs`);
    return member;
  }

  /** Starts a program in the project's folder. */
  spawn(host: Host, command: readonly string[]): ChildProcessWithoutNullStreams {
    this.#signal.throwIfAborted();
    const child = host.inside.spawn(command, this.#project);
    this.#children.push(child);
    return child;
  }

  /** A folder of the host of this name. */
  folderOf(name: string): string {
    const folder = join(this.#folder, name);
    mkdirSync(folder, { recursive: true });
    return folder;
  }

  /** Starts an agent with this name on its host. It takes no part in the workload. */
  async startAgent(name: string, flags: readonly string[]): Promise<AgentProcess> {
    const folder = this.folderOf(name);
    const args = ['node_modules/.bin/hearsay', 'agent', '--name', name, ...flags];
    const child = this.#spawnNode(
      name,
      await this.host(name),
      ['env', `RUNTIME_DIRECTORY=${folder}`, `XDG_STATE_HOME=${folder}`],
      args,
    );
    return new AgentProcess(child, socketPath(name, folder));
  }

  async start(placement: Placement, processId: ProcessId, report: (report: Report) => void): Promise<void> {
    const { name, seeds, isMoved, isBehindNat, key } = placement;
    for (const seed of seeds) this.#seeds.add(seed);
    if (isMoved) {
      await this.removeHost(name);
      this.#numbers.delete(name);
    }
    const host = await this.host(name, isBehindNat);
    const { options: own, wrapper = [] } = this.#setups.get(name) ?? {};
    const advertise = host.mappedAddress;
    const placed = { ...(advertise && { advertise }), ...(key && { keys: [key] }) };
    const options = { name, seeds: seeds.map((seed) => this.ipOf(seed)), ...placed, ...own };
    const args = ['--no-warnings', 'member.mjs', JSON.stringify({ processId, options })];
    const member = new MemberProcess(processId, this.#spawnNode(name, host, wrapper, args), report);
    this.#members.set(name, member);
    await member.started;
  }

  /** The host of a seed stays and refuses connections. Any other host goes with its process, like a pod. */
  async stop(name: string, how: 'leave' | 'kill'): Promise<void> {
    await this.member(name).stop(how);
    this.#members.delete(name);
    if (!this.#seeds.has(name)) await this.removeHost(name);
  }

  pause(name: string, ms: number): void {
    this.member(name).pause(ms);
  }

  setClock(name: string, errorMs: number): void {
    this.#writeClock(name, errorMs);
    this.#processes.get(name)?.kill('SIGUSR2');
  }

  starvedMs(name: string): number {
    return this.member(name).starvedMs();
  }

  async setNetwork(faults: NetworkFaults): Promise<void> {
    this.#faults = faults;
    const { isCut, loss = 0 } = faults;
    const firewalls = [...this.#hosts].map(([to, { edge }]) => {
      const cut = [...this.#hosts.keys()].filter((from) => from !== to && isCut?.(from, to));
      const rules = cut.map((from) => `ip saddr ${this.ipOf(from)} drop`);
      if (loss > 0) rules.push(`iifname "eth0" numgen random mod 1000 < ${Math.round(1000 * loss)} drop`);
      return edge.setTable(
        'faults',
        `chain incoming {\ntype filter hook prerouting priority raw\n${rules.join('\n')}\n}`,
      );
    });
    await Promise.all(firewalls);
  }

  perform(name: string, operation: Operation): void {
    this.member(name).perform(operation);
  }

  view(name: string): Promise<View> {
    return this.member(name).evaluate(({ program }) => program.view());
  }

  #spawnNode(
    name: string,
    host: Host,
    wrapper: readonly string[],
    args: readonly string[],
  ): ChildProcessWithoutNullStreams {
    const env = ['env', 'HEARSAY_KEYS=none', `CLOCK_ERROR_FILE=${this.#writeClock(name, 0)}`];
    const child = this.spawn(host, [...wrapper, ...env, process.execPath, '--import=./clock.mjs', ...args]);
    this.#processes.set(name, child);
    return child;
  }

  /** Returns the path of the file that clock.ts reads. */
  #writeClock(name: string, errorMs: number): string {
    const file = join(this.folderOf(name), 'clock');
    writeFileSync(`${file}.new`, String(errorMs));
    renameSync(`${file}.new`, file);
    return file;
  }

  #numberOf(name: string): number {
    if (!this.#numbers.has(name)) this.#numbers.set(name, ++this.#lastNumber);
    return this.#numbers.get(name) as number;
  }
}
