// Three agents of hearsay, and three servers of Consul. Both encrypt their gossip, and save to a folder in memory.
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { children } from '../servers.ts';
import { ask } from './clients.ts';
import { INSTANCES, instance, KEY, MEMBERS, PER_MEMBER, range } from './instances.ts';

const SET_UP_MS = 90_000;
const REGISTERED_AT_ONCE = 25;
/** Consul's limit for one transaction. */
const STEPS_MAX = 64;

interface Product {
  readonly hosts: readonly string[];
  start(host: string, name: string): ChildProcess;
  /** Adds the instances of the members without an agent. */
  grow(reader: string): Promise<void>;
}

export function hearsay(build: string): Product {
  const hosts = range(3, 1).map((i) => `127.0.1.${i}`);
  return {
    hosts,
    start(host, name) {
      const places = ['--bind', `${host}:7946`, '--http', `${host}:7380`, '--dns', `${host}:8600`];
      const flags = ['--name', name, '--consul-compat', '--log-level', 'error', '--join', hosts.join()];
      const args = [`${build}/dist/cli/main.js`, 'agent', ...places, ...flags, '--data-dir', join(tmpdir(), host)];
      const env = { HEARSAY_KEYS: KEY, XDG_RUNTIME_DIR: tmpdir() };
      return spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit'], env });
    },
    async grow(reader) {
      children.add(fork(new URL('members.ts', import.meta.url), [build, `${reader}:7946`]));
    },
  };
}

export function consul(program: string): Product {
  const hosts = range(3, 1).map((i) => `127.0.2.${i}`);
  const settings = [
    'disable_update_check=true',
    'limits{http_max_conns_per_client=2000}',
    'performance{raft_multiplier=2}',
  ];
  return {
    hosts,
    start(host, name) {
      const flags = ['-server', '-bootstrap-expect=3', `-node=${name}`, `-encrypt=${KEY}`, '-retry-interval=200ms'];
      const places = [`-bind=${host}`, `-client=${host}`, `-data-dir=${join(tmpdir(), host)}`, '-log-level=err'];
      const others = hosts.filter((one) => one !== host).map((one) => `-retry-join=${one}`);
      const args = ['agent', ...flags, ...places, ...others, ...settings.map((one) => `-hcl=${one}`)];
      return spawn(program, args, { stdio: 'ignore', env: { CHECKPOINT_DISABLE: '1' } });
    },
    async grow(reader) {
      for (const n of range(MEMBERS, 1)) {
        const [Node, Status] = [`m${n}`, 'passing'];
        const alive = { CheckID: 'alive', Name: 'Alive', Status };
        await ask(reader, 'catalog/register', { Node, Address: `127.0.3.${n}`, Check: alive });
        const steps = range(PER_MEMBER, PER_MEMBER * n).flatMap((i) => {
          const { Name, ...rest } = instance(i);
          const Check = {
            Node,
            CheckID: `service:${rest.ID}`,
            Name: `Service '${Name}' check`,
            ServiceID: rest.ID,
            Status,
          };
          return [
            { Service: { Verb: 'set', Node, Service: { Service: Name, ...rest } } },
            { Check: { Verb: 'set', Check } },
          ];
        });
        while (steps.length > 0) await ask(reader, 'txn', steps.splice(0, STEPS_MAX));
      }
    },
  };
}

async function until(what: string, isDone: () => Promise<boolean>): Promise<void> {
  let failure: unknown;
  for (const endMs = performance.now() + SET_UP_MS; performance.now() < endMs; await sleep(200)) {
    try {
      if (await isDone()) return;
    } catch (error) {
      failure = error;
    }
  }
  throw new Error(`timeout: ${what}`, { cause: failure });
}

export function register(host: string, service: object): Promise<unknown> {
  return ask(host, 'agent/service/register', { Check: { TTL: '1h', Status: 'passing' }, ...service });
}

/** One product with all instances. Reads go to Consul's leader, which saves it a hop. Writes go to another agent. */
export class Side {
  reader = '';
  writer = '';
  /** Whether flip() has left its instance with a warning. */
  isWarning = false;
  readonly #product: Product;
  readonly #agents = new Map<string, ChildProcess>();
  /** The CPU time of the idle agents, us per ms. */
  #idle = Number.POSITIVE_INFINITY;

  constructor(product: Product) {
    this.#product = product;
  }

  async start(): Promise<void> {
    const { hosts, start, grow } = this.#product;
    for (const [i, host] of hosts.entries()) this.#agents.set(host, start(host, `n${i}`));
    for (const agent of this.#agents.values()) children.add(agent);
    for (const host of hosts)
      await until('three agents', async () => (await ask(host, 'catalog/nodes')).json<unknown[]>().length === 3);
    [this.reader = ''] = (await ask(hosts[0] as string, 'status/leader')).json<string>().split(':');
    this.writer = hosts.find((host) => host !== this.reader) as string;
    const owners = [this.writer, ...hosts.filter((host) => host !== this.writer)];
    for (let from = 0; from < PER_MEMBER; from += REGISTERED_AT_ONCE)
      await Promise.all(range(REGISTERED_AT_ONCE, from).map((i) => register(owners[i % 3] as string, instance(i))));
    await grow(this.reader);
    await until(`${INSTANCES} instances`, async () => {
      await sleep(800);
      const checks = (await ask(this.reader, 'health/state/any')).json<{ ServiceName: string }[]>();
      return checks.filter(({ ServiceName }) => ServiceName.startsWith('svc-')).length === INSTANCES;
    });
  }

  /** Rests. The quietest of all rests counts as the idle use, which cpuUsOf() subtracts. */
  async rest(ms: number): Promise<void> {
    const [beforeUs, fromMs] = [this.#cpuUs(), performance.now()];
    await sleep(ms);
    this.#idle = Math.min(this.#idle, (this.#cpuUs() - beforeUs) / (performance.now() - fromMs));
  }

  /** The CPU time of the three agents for one operation, us. `work` returns the number of operations. */
  async cpuUsOf(work: () => Promise<number>): Promise<number> {
    const [beforeUs, fromMs] = [this.#cpuUs(), performance.now()];
    const count = await work();
    return (this.#cpuUs() - beforeUs - this.#idle * (performance.now() - fromMs)) / count;
  }

  /** Changes the health of an instance of svc-0, between two states that DNS serves. */
  flip(): Promise<unknown> {
    this.isWarning = !this.isWarning;
    return ask(this.writer, `agent/check/${this.isWarning ? 'warn' : 'pass'}/service:i-0`, {});
  }

  rssMb(host: string): number {
    const status = readFileSync(`/proc/${this.#agents.get(host)?.pid}/status`, 'utf8');
    return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1024;
  }

  /** Reads the scheduler's figures, because the ticks of /proc/PID/stat are too coarse for a few operations. */
  #cpuUs(): number {
    const folders = [...this.#agents.values()].map(({ pid }) => `/proc/${pid}/task`);
    const files = folders.flatMap((folder) => readdirSync(folder).map((id) => `${folder}/${id}/schedstat`));
    return files.reduce((sum, file) => sum + Number.parseInt(readFileSync(file, 'utf8'), 10) / 1000, 0);
  }
}
