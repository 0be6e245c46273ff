// @module-tag long
// Hosts of state in memory whose processes exit, with default options.
import { actors } from 'hearsay/actors';
import { describe, expect, it } from 'vitest';
import { startNode } from '../../helpers/clusters.ts';
import { runMember } from './member.ts';

const KEYS = Array.from({ length: 100 }, (_, i) => `${i}`);
const ACTORS = (more = '') => `
  const { actors } = await import('hearsay/actors');
  const { shards } = actors(cluster, 'counters', { init: () => ({ count: 0 }), methods: { add: (one) => ++one.count }, ${more} });`;
/** Shards with counters. A timer of the shard throws once its key 'bad' has counted. */
const SHARDS = (lose = '(counts) => JSON.stringify(counts)') => `
  const shards = cluster.shards('counters', {
    count: 64,
    gain({ state, signal }) {
      const counts = state ? JSON.parse(Buffer.from(state)) : {};
      const timer = setInterval(() => { if (counts.bad) throw new Error('bad key'); }, 1500);
      signal.addEventListener('abort', () => clearInterval(timer));
      return counts;
    },
    answer: (counts, { key }) => (counts[key] = (counts[key] ?? 0) + 1),
    lose: ${lose},
    onLoss: ({ reason }) => log('lost:', reason),
  });`;

async function startHosts(count: number, program: string) {
  const caller = await startNode('caller', { profile: 'fast' });
  const shards = caller.shards('counters');
  const launch = (name: string) => {
    const host = runMember(
      { name, seeds: [caller.self.address] },
      `${program}
      cluster.on('message', ({ data }) => eval(String(Buffer.from(data))));
      await shards.ready();
      log('ready');`,
    );
    return Object.assign(host, { run: (code: string) => caller.send(name, code) });
  };
  const hosts = Array.from({ length: count }, (_, i) => launch(`h${i}`));
  await Promise.all(hosts.map((host) => host.until('ready', 100_000)));
  const options = { timeoutMs: 100_000 };
  const add = async (key: string) =>
    program.includes('hearsay/actors')
      ? actors(caller, 'counters').get(key, options).add()
      : Number(Buffer.from(await shards.ask(key, '', options)));
  /** Counts each key up, and returns the number of keys that have this count then. */
  const countTo = async (wanted: number) => {
    await shards.settled();
    return (await Promise.all(KEYS.map(add))).filter((one) => one === wanted).length;
  };
  expect(await countTo(1)).toBe(100);
  return { hosts, shards, launch, add, countTo };
}

const THROW = "throw new Error('broken')";

describe('a host that exits', { timeout: 200_000 }, () => {
  // Guarantee actor-2
  it('runs no further callback beside a blocked host, which gets the actors afterwards', async () => {
    const { hosts, countTo } = await startHosts(2, ACTORS());
    const [crashing, blocked] = hosts;
    await crashing.run("log('pid', process.pid)");
    await crashing.until(/^pid \d+/m);
    const [, pid] = /^pid (\d+)/m.exec(crashing.output);
    await blocked.run(`log('blocked');
      const cell = new Int32Array(new SharedArrayBuffer(4));
      try { do Atomics.wait(cell, 0, 0, 50); while (process.kill(${pid}, 0)); } catch {}`);
    await blocked.until('blocked');
    await crashing.run(`setImmediate(log, 'runs on'); ${THROW}`);
    expect(await crashing.ended()).toBe(1);
    expect(crashing.output).not.toMatch(/^runs on/m);
    expect(await countTo(2)).toBe(100);
  });

  it('passes over a host that exits at the same moment', async () => {
    const { hosts, countTo } = await startHosts(3, ACTORS());
    await Promise.all(hosts.slice(1).map(({ run }) => run('process.exit()')));
    await Promise.all(hosts.slice(1).map((host) => host.ended()));
    expect(await countTo(2)).toBe(100);
  });

  it('keeps the actors under a quorum, and through exits in a row that are no crashes', async () => {
    const { hosts, countTo } = await startHosts(5, ACTORS('quorum: 2'));
    for (const [i, end] of [THROW, 'process.exit(143)', 'process.exit()'].entries()) {
      await hosts[i].run(end);
      await hosts[i].ended();
      expect(await countTo(i + 2)).toBe(100);
    }
  });

  it('takes a key that crashes its host to only one other host, although a supervisor restarts them', async () => {
    const { hosts, shards, launch, add, countTo } = await startHosts(3, SHARDS());
    const { hosts: placed } = await shards.status();
    const { open } = placed.find((host) => host.open.includes(shards.shardOf('bad')));
    const crashed = [];
    const restarts = new Promise((resolve) => {
      const supervise = async (host, name) => {
        if ((await host.ended()) !== 1) return;
        // A further crash may come after the end of the test, when nobody would stop a new process.
        if (crashed.push(host.output.includes('lost: exit')) > 2) return;
        const next = launch(name);
        if (crashed.length === 2) resolve(next.until('ready', 100_000));
        await supervise(next, name);
      };
      for (const [i, host] of hosts.entries()) void supervise(host, `h${i}`);
    });
    await add('bad');
    await restarts;
    const elsewhere = KEYS.filter((key) => !open.includes(shards.shardOf(key)));
    expect(await countTo(2)).toBeGreaterThanOrEqual(elsewhere.length);
    expect([crashed, await add('bad')]).toEqual([[false, true], 1]);
  });

  it('reports the state of an asynchronous `lose` as lost, which a signal hands over', async () => {
    const { hosts, countTo } = await startHosts(3, SHARDS('(counts) => Promise.resolve(JSON.stringify(counts))'));
    hosts[0].signal('SIGTERM');
    await hosts[0].ended();
    expect(await countTo(2)).toBe(100);
    await hosts[1].run(THROW);
    expect([await hosts[1].ended(), hosts[1].output]).toEqual([1, expect.stringContaining('lost: exit')]);
    expect(await countTo(3)).toBeLessThan(100);
  });

  it('keeps its exit code when `lose` throws, and as the last host gives its state to `onLoss`', async () => {
    const { hosts } = await startHosts(1, SHARDS(`(counts) => { if (counts[0]) ${THROW}; return ''; }`));
    await hosts[0].run('process.exit(5)');
    expect(await hosts[0].ended()).toBe(5);
    const count = (reason) => hosts[0].output.split(`lost: ${reason}`).length - 1;
    expect([count('fault'), count('lastHost')]).toEqual([1, 63]);
  });
});
