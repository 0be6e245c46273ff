// Starts processes of founding-members.ts, and forms a cluster in them.
import { type ChildProcess, fork } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Option } from 'commander';
import type { Command, Reply, Report, Request, Start } from './founding-members.ts';

/** Only ends a step that hangs, ms. */
const STEP_MS_MAX = 15 * 60_000;
/** The members of a process share its event loop and its heap. */
const MEMBERS_PER_PROCESS = 125;
const THIS_BUILD = fileURLToPath(new URL('../..', import.meta.url));

/** The command that repeats this run. */
export function commandOf(name: string): string {
  const args = process.argv.slice(2).filter((arg) => arg !== '--write');
  return `make bench NAME=${name}${args.length > 0 ? ` ARGS="${args.join(' ')}"` : ''}`;
}

export const buildOption = (): Option =>
  new Option('--build <folder>', 'measure the dist/ of another checkout')
    .default(THIS_BUILD, 'this one')
    .conflicts('write');

export const processesFor = (members: number): number =>
  Math.min(members, Math.max(availableParallelism(), Math.ceil(members / MEMBERS_PER_PROCESS)));

export class Host {
  readonly child: ChildProcess;
  readonly #waiting = new Map<number, (reply: Reply) => void>();
  #lastId = 0;

  constructor(build: string) {
    this.child = fork(new URL('founding-members.ts', import.meta.url), [resolve(build)], {
      execArgv: [...process.execArgv, '--no-warnings'],
    });
    this.child.on('message', (reply: Reply) => this.#waiting.get(reply.id)?.(reply));
    this.child.once('exit', (code) => {
      if (code) throw new Error(`a process of members has ended with ${code}`);
    });
  }

  ask(command: Command): Promise<Reply> {
    const id = ++this.#lastId;
    this.child.send({ id, command } satisfies Request);
    return new Promise((done, fail) => {
      const timer = setTimeout(() => fail(new Error(`no answer to "${command.kind}"`)), STEP_MS_MAX).unref();
      this.#waiting.set(id, (reply) => {
        clearTimeout(timer);
        this.#waiting.delete(id);
        done(reply);
      });
    });
  }
}

export const all = (hosts: readonly Host[], command: Command): Promise<Reply[]> =>
  Promise.all(hosts.map((host) => host.ask(command)));

/** The sums of the processes' reports. */
export async function totals(hosts: readonly Host[]): Promise<Report> {
  const replies = await all(hosts, { kind: 'report' });
  const sum = (key: keyof Report): number => replies.reduce((total, { report }) => total + (report?.[key] ?? 0), 0);
  return { started: sum('started'), deaths: sum('deaths'), cpuMs: sum('cpuMs'), packets: sum('packets') };
}

/** Starts the seed, and then the other members in all processes at the same time. Returns the seed's address. */
export async function startAll(
  hosts: readonly Host[],
  members: number,
  options: Omit<Start, 'kind' | 'indexes' | 'seed'>,
): Promise<string> {
  const { address: seed } = await (hosts[0] as Host).ask({ kind: 'start', indexes: [0], ...options });
  const others = Array.from({ length: members - 1 }, (_, i) => i + 1);
  await Promise.all(
    hosts.map((host, part) =>
      host.ask({ kind: 'start', indexes: others.filter((index) => index % hosts.length === part), seed, ...options }),
    ),
  );
  return seed;
}
