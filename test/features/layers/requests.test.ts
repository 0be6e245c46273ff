// Questions to many members (cluster.ask), and the change of keys that is built on them, in virtual time.
import { describe, expect, it } from 'vitest';
import type { GossipEvent } from '../../../src/core/protocol/base/types.ts';
import { textOf } from '../../../src/core/util/bytes.ts';
import { Keyring } from '../../../src/core/wire/keyring.ts';
import { REPLY_BYTES_MAX, REQUESTS_UNANSWERED_MAX } from '../../../src/features/layers/messages/answers.ts';
import { ASKS_MAX, REQUEST_BYTES_MAX, REQUEST_KIND } from '../../../src/features/layers/messages/requests.ts';
import { type NodeOptions, Simulation, type SimulationOptions } from '../../../src/lab/sim/index.ts';
import { LONG } from '../../helpers/long.ts';
import { acquainted } from '../../helpers/simulations.ts';

function together(count: number, options: SimulationOptions = {}, node: NodeOptions = {}): Simulation {
  const sim = new Simulation({ seed: 3, ...options });
  sim.addNodes(count, 'n', node);
  sim.joinAll();
  for (const { name } of sim.up) sim.cluster(name).answer(({ from, data }) => `${name} to ${from}: ${textOf(data)}`);
  return sim;
}

const texts = (answers: ReadonlyMap<string, Uint8Array>): string[] =>
  [...answers].map(([name, data]) => `${name}: ${textOf(data)}`).sort();

describe('ask()', () => {
  it('ask() collects one answer from each member, the asking one included', async () => {
    const sim = together(3);
    const { answers, errors, silent, unable } = await sim.cluster('n0').ask(sim.cluster('n0').members(), 'ping');
    expect(texts(answers)).toEqual(['n0: n0 to n0: ping', 'n1: n1 to n0: ping', 'n2: n2 to n0: ping']);
    expect([errors.size, silent, unable]).toEqual([0, [], []]);
  });

  // Guarantee call-2
  it('ask() repeats a question when packets are lost, and each program hears it once', async () => {
    const sim = together(30, { network: { loss: 0.4, duplication: 0.2 } });
    const heard: string[] = [];
    for (const { name } of sim.up) sim.cluster(name).answer(() => String(heard.push(name)));
    const members = [...sim.nodes.keys()];
    const { answers } = await sim.cluster('n0').ask(members, 'once?', { timeoutMs: 20_000 });
    expect(answers.size).toBe(30);
    expect(heard.sort()).toEqual(members.sort());
  });

  it('ask() says which members threw, were silent, or take no questions', async () => {
    const sim = together(5);
    sim.addNode('plain', { tuning: { extensions: false } });
    sim.joinAll();
    sim.cluster('n1').answer(() => {
      throw new Error('a fault of the program');
    });
    sim.cluster('n2').answer(() => new Promise(() => {}));
    sim.cluster('n3').answer(undefined);
    sim.cluster('n4').answer((async () => true) as never);
    const startMs = sim.nowMs;
    const result = await sim.cluster('n0').ask(['n1', 'n2', 'n3', 'n4', 'plain'], 'x', { timeoutMs: 3000 });
    expect(result).toEqual({
      answers: new Map(),
      errors: new Map([
        ['n1', 'a fault of the program'],
        ['n4', 'answer: expected a Uint8Array or text, got true'],
      ]),
      silent: ['n2'],
      unable: expect.arrayContaining(['n3', 'plain']),
    });
    expect(sim.nowMs - startMs).toBeLessThan(3100);
  });

  it('ask() carries questions and answers of 64 KiB, and refuses longer ones', async () => {
    const sim = together(3);
    const large = new Uint8Array(REQUEST_BYTES_MAX).fill(7);
    sim.cluster('n1').answer(({ data }) => data);
    sim.cluster('n2').answer(() => new Uint8Array(REQUEST_BYTES_MAX + 1));
    const { answers, errors } = await sim.cluster('n0').ask(['n1', 'n2'], large);
    expect(answers.get('n1')).toEqual(large);
    expect(errors.get('n2')).toBe('answer: expected at most 65536 bytes, got 65537');
    await expect(sim.cluster('n0').ask(['n1'], new Uint8Array(REQUEST_BYTES_MAX + 1))).rejects.toMatchObject({
      code: 'ERR_MESSAGE_TOO_LARGE',
    });
  });

  it('ask() sends at most two thousand questions a second, so that the answers flood nobody', LONG, () => {
    const sim = acquainted(400, { seed: 3, profile: 'lan', history: 100 }, 100);
    const startMs = sim.nowMs;
    const before = sim.packetsSent;
    const to = [...sim.nodes.keys()].slice(1);
    // Without encryption the engines refuse such questions themselves, so no programs are needed.
    const request = { to, requestKind: REQUEST_KIND.keys, data: new Uint8Array(17), timeoutMs: 5000 };
    const id = sim.act('n0', (engine, now) => engine.commandLayer(now, 'messages', 'ask', request));
    const outcome = (): GossipEvent | undefined =>
      sim.node('n0').events.find((event) => event.type === 'done' && event.request === id);
    sim.until(() => outcome() !== undefined, 5000);
    expect(outcome()).toMatchObject({ ok: true, value: { silent: [] } });
    const tookMs = sim.nowMs - startMs;
    expect(tookMs).toBeGreaterThan(180);
    expect(tookMs).toBeLessThan(300);
    // The question, the request for the clock, the answer, and the regular packets of the cluster.
    expect(sim.packetsSent - before).toBeLessThan(399 * 7);
  });

  it('ask() limits the questions that wait for a program', async () => {
    const sim = together(3);
    const [asker, hanging] = [sim.cluster('n0'), sim.cluster('n1')];
    hanging.answer(() => new Promise(() => {}));
    const calls = Array.from({ length: ASKS_MAX }, () => asker.ask(['n1', 'n2'], 'x', { timeoutMs: 100 }));
    await Promise.all(calls);
    for (let i = ASKS_MAX; i < REQUESTS_UNANSWERED_MAX; i += ASKS_MAX)
      await Promise.all(calls.map(() => asker.ask(['n1'], 'x', { timeoutMs: 100 })));
    const { errors } = await asker.ask(['n1'], 'x');
    expect(errors.get('n1')).toBe(`${REQUESTS_UNANSWERED_MAX} questions wait for this member's program`);
  });

  it('slow members delay no request to others, and a request that was never sent says so', async () => {
    const sim = together(5);
    const asker = sim.cluster('n0');
    for (const name of ['n1', 'n2']) sim.cluster(name).answer(() => new Promise(() => {}));
    for (let i = 0; i < 2 * ASKS_MAX; i++) void asker.ask(['n1', 'n2'], 'x', { timeoutMs: 2000 });
    const startMs = sim.nowMs;
    const healthy = await Promise.all(Array.from({ length: 3 * ASKS_MAX }, () => asker.ask(['n3', 'n4'], 'x')));
    expect(healthy.filter(({ answers }) => answers.size === 2)).toHaveLength(3 * ASKS_MAX);
    expect(sim.nowMs - startMs).toBeLessThan(200);
    const { answers, errors, silent } = await asker.ask(['n1', 'n3', 'unknown'], 'x', { timeoutMs: 100 });
    expect([[...answers.keys()], [...errors.keys()], silent]).toEqual([['n3'], ['n1', 'unknown'], []]);
    expect(errors.get('n1')).toContain('was not sent');
    await sim.runAsync(2000);
  });

  it('keys can be rotated while the requests of programs are at their limits', LONG, async () => {
    const sim = new Simulation({ seed: 3 });
    for (let i = 0; i < 18; i++) sim.addNode(`n${i}`, { tuning: { keyring: Keyring.create([], new Uint8Array(16)) } });
    sim.joinAll();
    let waiting = 0;
    sim.cluster('n1').answer(() => new Promise(() => waiting++));
    for (const { name } of sim.up)
      for (let i = 0; i < 100; i++) void sim.cluster(name).ask(['n1', 'n2'], 'x', { timeoutMs: 60_000 });
    await sim.untilAsync(() => waiting === REQUESTS_UNANSWERED_MAX, 5000);
    const next = new Uint8Array(16).fill(1);
    await sim.cluster('n0').keys.rotate(next);
    expect(await sim.cluster('n1').keys.list()).toEqual([next]);
    // Open calls would keep this simulation running beside the next tests.
    for (const { name } of sim.up) sim.crash(name);
  });

  it(
    'a request whose reply was lost and evicted does not run the handler again, even after minutes',
    LONG,
    async () => {
      const sim = together(3, { profile: 'lan' });
      let runs = 0;
      await sim.cluster('n0').ask(['n1', 'n2'], 'first contact');
      sim.cluster('n1').answer(({ from }) => (from === 'n0' ? ++runs : new Uint8Array(REQUEST_BYTES_MAX)));
      sim.rule(({ from, to }) => (from === 'n1' && to === 'n0' ? 'drop' : undefined));
      const lost = sim.cluster('n0').ask(['n1', 'n2'], 'x', { timeoutMs: 300_000 });
      for (let i = 0; i <= REPLY_BYTES_MAX / REQUEST_BYTES_MAX; i++) await sim.cluster('n1').ask(['n1', 'n2'], 'x');
      expect([(await lost).silent, runs]).toEqual([['n1'], 1]);
    },
  );

  it('ask() refuses a name of Object.prototype as `combine`', async () => {
    const call = together(1)
      .cluster('n0')
      .ask('x', { combine: 'toString' as never });
    await expect(call).rejects.toMatchObject({ code: 'ERR_ARGUMENT_INVALID' });
  });
});
