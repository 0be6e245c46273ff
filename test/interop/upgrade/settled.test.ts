// A rolling upgrade: a cluster of the commit SETTLED of scripts/interop/main.mjs becomes one of the present
// version, member by member.
import type { ChildProcess } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { Cluster } from 'hearsay';
import { afterAll, describe, expect, it } from 'vitest';
import { textOf } from '../../../src/core/util/bytes.ts';
import { freePort, startChild, stopChild } from '../helpers/children.ts';

const PRESENT = fileURLToPath(new URL('../../..', import.meta.url));
const SETTLED = process.env['INTEROP_SETTLED'] ?? '';
const PROGRAM = fileURLToPath(new URL('node.mjs', import.meta.url));
const MEMBERS = 6;
const ENTRIES = 5;

/** A member in a process of its own. */
class Member {
  readonly name: string;
  readonly port: number;
  #child: ChildProcess | undefined;
  #waiting: ((answer: unknown) => void)[] = [];

  constructor(name: string, port: number) {
    this.name = name;
    this.port = port;
  }

  async start(version: string, seeds: readonly string[]): Promise<void> {
    const settings = { package: version, name: this.name, port: this.port, seeds };
    const ready = new Promise((resolve) => this.#waiting.push(resolve));
    this.#child = startChild(process.execPath, [PROGRAM, JSON.stringify(settings)], (line) => {
      if (line.startsWith('{"answer"')) this.#waiting.shift()?.((JSON.parse(line) as { answer: unknown }).answer);
      else process.stderr.write(`${this.name}: ${line}\n`);
    });
    expect(await ready).toBe('ready');
  }

  call(command: string, ...args: readonly string[]): Promise<unknown> {
    const answer = new Promise((resolve) => this.#waiting.push(resolve));
    this.#child?.stdin?.write(`${JSON.stringify([command, ...args])}\n`);
    return answer;
  }

  async kill(): Promise<void> {
    if (this.#child) await stopChild(this.#child);
  }
}

describe('rolling upgrade from the settled wire', () => {
  const members: Member[] = [];
  afterAll(() => Promise.all(members.map((member) => member.kill())));

  it('loses no member and no map entry', async () => {
    for (let i = 0; i < MEMBERS; i++) members.push(new Member(`m${i}`, await freePort()));
    const seeds = members.map(({ port }) => `127.0.0.1:${port}`);
    const written: Record<string, string> = {};
    const write = async (member: Member, when: string): Promise<void> => {
      for (let i = 0; i < ENTRIES; i++) {
        const key = `${member.name} ${when} ${i}`;
        written[key] = when;
        await member.call('set', key, when);
      }
    };
    for (const [i, member] of members.entries()) await member.start(SETTLED, seeds.slice(0, i));
    for (const member of members) await write(member, 'before');

    await using observer = await Cluster.start({ name: 'observer', bind: '127.0.0.1:0', seeds, requireJoin: true });
    const lost: string[] = [];
    observer.on('dead', ({ name }) => lost.push(name));
    const map = observer.map('settings');
    await expect
      .poll(() => Object.fromEntries([...map.entries()].map(([key, value]) => [key, textOf(value)])), {
        timeout: 20_000,
      })
      .toEqual(written);

    for (const member of members) {
      await member.call('leave');
      await member.start(
        PRESENT,
        seeds.filter((seed) => !seed.endsWith(`:${member.port}`)),
      );
      await write(member, 'after');
    }
    const all = [...members.map(({ name }) => name), 'observer'].sort();
    for (const member of members) {
      await expect
        .poll(async () => ((await member.call('members')) as string[]).sort(), { timeout: 20_000 })
        .toEqual(all);
      await expect.poll(() => member.call('entries'), { timeout: 20_000 }).toEqual(written);
    }
    expect(lost).toEqual([]);
  }, 120_000);
});
