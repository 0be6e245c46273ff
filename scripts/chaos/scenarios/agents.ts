// Agents with a data folder under kill -9, full disks, stepped clocks and partitions.
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { Prng } from '../../../src/core/util/prng.ts';
import { DELETED } from '../../../src/lab/sim/chaos/program.ts';
import { MERGE_MS } from '../../../src/lab/sim/chaos/run.ts';
import { splitOff } from '../../../src/lab/sim/chaos/testbed.ts';
import type { AgentProcess } from '../agent-process.ts';
import type { NamespaceTestbed } from '../namespace-testbed.ts';
import { type Scenario, within } from '../scenario.ts';

const NAMES = ['a', 'b', 'c'] as const;
const FAULTS = ['kill one', 'kill all', 'full disk', 'clock ahead', 'clock behind', 'partition'] as const;
const WRITES_PER_PHASE = 12;
const START_MS = 30_000;
/**
 * Version 1 of the key that is written to a full disk. A save that was running while the disk filled frees the pages of
 * the file that it replaces, so the value is larger than all files of an agent.
 */
const LARGE_VALUE = '1'.padEnd(64 * 1024);

/** The writes of one key, all through one agent. A deletion is the last. */
interface Key {
  readonly agent: string;
  written: number;
  /** The latest version that was answered with 200 and without a warning. */
  acknowledged: number;
}

class Agents {
  readonly #testbed: NamespaceTestbed;
  readonly #random: Prng;
  readonly #agents = new Map<string, AgentProcess>();
  readonly #keys = new Map<string, Key>();
  /** Ids of the services whose registration was acknowledged. */
  readonly #services: string[] = [];

  constructor(testbed: NamespaceTestbed, seed: number) {
    this.#testbed = testbed;
    this.#random = new Prng(seed);
  }

  /** Each fault happens once, in a drawn order and at a drawn agent, between writes. */
  async play(): Promise<void> {
    for (const name of NAMES) {
      const data = this.#dataOf(name);
      await this.#shell(name, `mkdir '${data}'; mount -t tmpfs -o size=1m tmpfs '${data}'`);
    }
    await this.#restart(NAMES);
    for (const faults = [...FAULTS]; faults.length > 0; ) {
      const [fault] = faults.splice(this.#random.below(faults.length), 1);
      await this.#write();
      await this.#suffer(fault as (typeof FAULTS)[number], this.#pick(NAMES));
      await this.#check(fault as string);
    }
  }

  async #suffer(fault: (typeof FAULTS)[number], name: string): Promise<void> {
    const testbed = this.#testbed;
    if (fault === 'kill one') return this.#restart([name]);
    if (fault === 'kill all') return this.#restart(NAMES);
    if (fault === 'full disk') return this.#fillDisk(name);
    if (fault === 'partition') await testbed.setNetwork({ isCut: splitOff(name) });
    else testbed.setClock(name, fault === 'clock ahead' ? 300_000 : -300_000);
    await this.#write();
    await testbed.setNetwork({});
    testbed.setClock(name, 0);
    await this.#write();
  }

  /** A save that fails is shown, and repeated: afterwards the write survives the death of all agents. */
  async #fillDisk(name: string): Promise<void> {
    const filler = join(this.#dataOf(name), 'filler');
    const health = async (): Promise<string> => (await this.#agent(name).request('GET', '/healthz')).body.trim();
    await this.#shell(name, `! cat /dev/zero > '${filler}'`);
    const key: Key = { agent: name, written: 1, acknowledged: 1 };
    this.#keys.set('while-full', key);
    const { status, warning = '' } = await this.#agent(name).request('PUT', '/v1/kv/while-full', LARGE_VALUE);
    assert.equal(status, 200);
    assert.match(warning, /not on disk/);
    assert.match(await health(), /ENOSPC|space/);
    await this.#write();
    await this.#shell(name, `rm '${filler}'`);
    await within(this.#testbed, MERGE_MS, 'the failed saves are repeated', async () => (await health()) === 'ok');
    await this.#restart(NAMES);
  }

  async #restart(names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => this.#agents.get(name)?.stop('SIGKILL')));
    const seeds = NAMES.map((name) => this.#testbed.ipOf(name)).join();
    for (const name of names)
      this.#agents.set(name, await this.#testbed.startAgent(name, ['--join', seeds, '--data-dir', this.#dataOf(name)]));
    for (const name of names) {
      const isReady = async (): Promise<boolean> => (await this.#agent(name).request('GET', '/readyz')).status === 200;
      await within(this.#testbed, START_MS, `${name} is ready`, isReady);
    }
  }

  async #write(): Promise<void> {
    const isAcknowledged = async (agent: string, method: string, path: string, body?: string): Promise<boolean> => {
      const response = await this.#agent(agent).request(method, path, body);
      assert.equal(response.status, 200, `${method} ${path} at ${agent}: ${response.body}`);
      return response.warning === undefined;
    };
    const id = `service-${this.#keys.size}-${this.#services.length}`;
    if (await isAcknowledged(this.#pick(NAMES), 'PUT', '/v1/agent/service/register', JSON.stringify({ Name: id })))
      this.#services.push(id);
    for (let i = 0; i < WRITES_PER_PHASE; i++) {
      const open = [...this.#keys].filter(([, { written }]) => written !== DELETED);
      const isNew = open.length === 0 || this.#random.below(3) === 0;
      const fresh: Key = { agent: this.#pick(NAMES), written: 0, acknowledged: 0 };
      const [name, key] = isNew ? [`k${this.#keys.size}`, fresh] : this.#pick(open);
      this.#keys.set(name, key);
      key.written = !isNew && this.#random.below(3) === 0 ? DELETED : key.written + 1;
      const [method, body] = key.written === DELETED ? ['DELETE'] : ['PUT', String(key.written)];
      if (await isAcknowledged(key.agent, method, `/v1/kv/${name}`, body)) key.acknowledged = key.written;
    }
  }

  /** All agents must agree, and have every acknowledged write or a later one. */
  async #check(fault: string): Promise<void> {
    let state = { versions: {} as Record<string, number>, services: [] as string[] };
    await within(
      this.#testbed,
      2 * MERGE_MS,
      `after "${fault}" all agents have the same keys and services`,
      async () => {
        const states = await Promise.all(NAMES.map((name) => this.#stateOf(name)));
        state = states[0] as typeof state;
        return (
          states.every((other) => isDeepStrictEqual(other, state)) &&
          this.#services.every((id) => state.services.includes(id))
        );
      },
    );
    for (const [name, { written, acknowledged }] of this.#keys) {
      const version = state.versions[name] ?? (written === DELETED ? DELETED : 0);
      assert.ok(version >= acknowledged, `lost: after "${fault}" ${name} has version ${version}, not ${acknowledged}`);
    }
  }

  async #stateOf(name: string): Promise<{ versions: Record<string, number>; services: string[] }> {
    const read = async <T>(path: string, otherwise: T): Promise<T> => {
      const { status, body } = await this.#agent(name).request('GET', path);
      return status === 404 ? otherwise : (JSON.parse(body) as T);
    };
    const entries = await read<{ Key: string; Value: string }[]>('/v1/kv/?recurse', []);
    return {
      versions: Object.fromEntries(entries.map(({ Key, Value }) => [Key, Number(atob(Value))])),
      services: Object.keys(await read('/v1/catalog/services', {})).sort(),
    };
  }

  #agent(name: string): AgentProcess {
    return this.#agents.get(name) as AgentProcess;
  }

  #dataOf(name: string): string {
    return join(this.#testbed.folderOf(name), 'data');
  }

  async #shell(name: string, script: string): Promise<void> {
    await (await this.#testbed.host(name)).inside.run(script);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)] as T;
  }
}

export const AGENTS: readonly Scenario[] = [
  {
    name: 'agents',
    claim: 'acknowledged keys and registrations survive kill -9 of one and all agents, a full disk and wrong clocks',
    play: (_, testbed, seed) => new Agents(testbed, seed).play(),
  },
];
