// A cluster of the last release, with programs and agents, is upgraded member by member while all of
// them write maps and KV, offer services and broadcast.
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { sweep } from '../../helpers/sweep.ts';
import { freePort, stopChild } from '../helpers/children.ts';
import { RELEASE } from './last-release.ts';

const PRESENT = fileURLToPath(new URL('../../..', import.meta.url));
const PROGRAM = fileURLToPath(new URL('loaded-member.mjs', import.meta.url));
const POLL = { timeout: 30_000, interval: 200 };
/** Writes that the cluster makes between two steps of the upgrade. */
const WRITES_PER_STEP = 40;

let folder: string;
const children: ChildProcess[] = [];
afterEach(async () => {
  await Promise.all(children.splice(0).map((child) => stopChild(child)));
  rmSync(folder, { recursive: true });
});

/** What the programs have done and seen. */
const newHistory = () => ({
  keys: new Set<string>(),
  writes: 0,
  deaths: [] as string[],
  /** The lives that have received each broadcast, and those that must: they were members all the while. */
  received: new Map<string, string[]>(),
  expected: new Map<string, string[]>(),
  delivered: new Map<string, number>(),
  kv: new Set<string>(),
});
let history = newHistory();
/** Lives of programs that all members know, and that are not about to leave. */
const settled = new Set<string>();
let lives = 0;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'hearsay-upgrade-'));
  history = newHistory();
  settled.clear();
});

/** The variables of the processes of a build. */
type Variables = (root: string) => Readonly<Record<string, string>>;

class Program {
  readonly name: string;
  readonly port: number;
  life = '';
  #child!: ChildProcess;
  #answer: (value: never) => void = () => {};

  constructor(name: string, port: number) {
    this.name = name;
    this.port = port;
  }

  start(root: string, seeds: readonly string[], env: NodeJS.ProcessEnv): Promise<unknown> {
    const version = `life-${++lives}`;
    const life = `${this.name} ${version}`;
    this.life = life;
    this.#child = fork(PROGRAM, [root, this.name, version, `${this.port}`, ...seeds], {
      execArgv: ['--no-warnings'],
      env,
    });
    children.push(this.#child);
    this.#child.on(
      'message',
      (note: { type: string; id: string; name: string; deleted?: string; delivered: number; value: never }) => {
        const { type, id } = note;
        if (type === 'answer') this.#answer(note.value);
        else if (type === 'dead') history.deaths.push(`${life}: ${note.name}`);
        else if (type === 'message') history.received.set(id, [...(history.received.get(id) ?? []), life]);
        else if (type === 'sending')
          history.expected.set(
            id,
            [...settled].filter((one) => one !== life && settled.has(life)),
          );
        else if (type === 'sent') {
          history.expected.set(id, history.expected.get(id)?.filter((one) => settled.has(one)) ?? []);
          history.delivered.set(id, note.delivered);
        } else {
          history.writes++;
          history.keys.add(id).delete(note.deleted ?? '');
        }
      },
    );
    return new Promise((resolve) => {
      this.#answer = resolve;
    });
  }

  call(command: string): Promise<{ members: string[]; keys: string[]; writes: number; instances: string[] }> {
    this.#child.send(command);
    return new Promise((resolve) => {
      this.#answer = resolve;
    });
  }

  async leave(): Promise<void> {
    settled.delete(this.life);
    await this.call('leave');
    await stopChild(this.#child);
  }
}

class Agent {
  readonly name: string;
  readonly port: number;
  #url = '';
  #child!: ChildProcess;
  #writing: Promise<void> | undefined;
  #isResting = false;

  constructor(name: string, port: number) {
    this.name = name;
    this.port = port;
  }

  async start(root: string, seeds: readonly string[], env: NodeJS.ProcessEnv): Promise<void> {
    const isFirst = this.#url === '';
    const http = `127.0.0.1:${await freePort()}`;
    const args = [
      ...['agent', '--name', this.name, '--bind', `127.0.0.1:${this.port}`, '--http', http, '--dns', 'off'],
      ...['--data-dir', join(folder, this.name), ...seeds.flatMap((seed) => ['--join', seed])],
    ];
    const options = { env: { ...env, XDG_RUNTIME_DIR: folder }, stdio: 'ignore' } as const;
    this.#child = spawn(process.execPath, [join(root, 'dist/cli/main.js'), ...args], options);
    children.push(this.#child);
    this.#url = `http://${http}`;
    await vi.waitUntil(
      () =>
        this.ask('GET', '/readyz').then(
          ({ ok }) => ok,
          () => false,
        ),
      POLL,
    );
    // Each later version has to find the registration in the files of the one before.
    if (isFirst) await this.ask('PUT', '/v1/agent/service/register', `{"Name": "db", "Port": ${this.port}}`);
    this.#isResting = false;
    this.#writing = this.#write(`${this.name}/life-${++lives}`);
  }

  ask(method: string, path: string, body?: string): Promise<Response> {
    return fetch(this.#url + path, { method, body: body ?? null });
  }

  async rest(): Promise<void> {
    this.#isResting = true;
    await this.#writing;
  }

  async leave(): Promise<void> {
    await this.rest();
    await stopChild(this.#child, 'SIGTERM');
  }

  async #write(prefix: string): Promise<void> {
    for (let i = 0; !this.#isResting; i++) {
      expect(await (await this.ask('PUT', `/v1/kv/${prefix}/${i}`, 'v')).json()).toBe(true);
      history.kv.add(`${prefix}/${i}`);
      if (i % 3 === 2) {
        expect(await (await this.ask('DELETE', `/v1/kv/${prefix}/${i - 1}`)).json()).toBe(true);
        history.kv.delete(`${prefix}/${i - 1}`);
      }
      await pause(30);
    }
  }
}

/** Starts six members with the first build, and restarts them one by one with each of the others. */
async function roll([first, ...rounds]: readonly string[], variables: Variables): Promise<void> {
  const programs: Program[] = [];
  const agents: Agent[] = [];
  for (const name of ['p0', 'p1', 'p2', 'p3']) programs.push(new Program(name, await freePort()));
  for (const name of ['a0', 'a1']) agents.push(new Agent(name, await freePort()));
  const all = [programs[0], agents[0], programs[1], programs[2], agents[1], programs[3]] as (Program | Agent)[];
  const names = all.map(({ name }) => name).sort();
  const seedsOf = (others: readonly (Program | Agent)[]): string[] => others.map(({ port }) => `127.0.0.1:${port}`);
  const untilWhole = async (): Promise<void> => {
    for (const program of programs) {
      const seen = async () => {
        const { members, instances } = await program.call('state');
        return [members.sort(), instances.sort()];
      };
      await expect.poll(seen, POLL).toEqual([names, names]);
    }
    for (const agent of agents) {
      const alive = async () =>
        ((await (await agent.ask('GET', '/v1/agent/members')).json()) as { Status: number }[]).filter(
          ({ Status }) => Status === 1,
        );
      await expect.poll(alive, POLL).toHaveLength(all.length);
    }
    for (const { life } of programs) settled.add(life);
    const goal = history.writes + WRITES_PER_STEP;
    await vi.waitUntil(() => history.writes >= goal, POLL);
  };

  for (const [i, member] of all.entries()) await member.start(first, seedsOf(all.slice(0, i)), variables(first));
  await untilWhole();
  for (const root of rounds) {
    for (const member of all) {
      await member.leave();
      await member.start(root, seedsOf(all.filter((other) => other !== member)), variables(root));
      await untilWhole();
    }
  }
  await Promise.all([...programs.map((one) => one.call('rest')), ...agents.map((one) => one.rest())]);

  for (const program of programs) {
    const content = async () => {
      const { keys, writes } = await program.call('state');
      return [keys.sort(), writes];
    };
    await expect.poll(content, POLL).toEqual([[...history.keys].sort(), history.writes]);
  }
  for (const agent of agents)
    await expect
      .poll(async () => (await agent.ask('GET', '/v1/kv/?keys')).json(), POLL)
      .toEqual([...history.kv].sort());
  expect(history.deaths).toEqual([]);
  const wrong = () =>
    [...history.expected].flatMap(([id, lives]) => {
      const received = history.received.get(id) ?? [];
      const isRight = new Set(received).size === received.length && lives.every((life) => received.includes(life));
      const delivered = history.delivered.get(id);
      return isRight && delivered !== undefined
        ? []
        : [`${id}: for ${lives}; got by ${received}; counted ${delivered}`];
    });
  // A newcomer holds a sender's first ordered message for up to 5 s. If it is busy, the sender's report ends earlier.
  await expect.poll(() => wrong().join('\n'), POLL).toBe('');
  expect([...history.expected.values()].flat().length).toBeGreaterThan(all.length * WRITES_PER_STEP);
}

const KEY = Buffer.alloc(32, 7).toString('base64');

const THERE_AND_BACK = [RELEASE, PRESENT, RELEASE];

// Guarantee release-3
it.each<[string, string[], Variables]>([
  ['an upgrade with a key', sweep([RELEASE, PRESENT], THERE_AND_BACK), () => ({ GOSSIP_KEY: KEY, HEARSAY_KEYS: KEY })],
  [
    "a rollback with 'none'",
    sweep([PRESENT, RELEASE], THERE_AND_BACK),
    (root) => (root === PRESENT ? { HEARSAY_KEYS: 'none' } : {}),
  ],
])(
  '%s loses no member, write, instance or broadcast under load',
  (_, builds, variables) => roll(builds, variables),
  480_000,
);
