// A reader that is behind gets the newest value of every key, and delays nothing else. One that keeps up gets all.
import { describe, expect, it } from 'vitest';
import { LONG } from '../../../helpers/long.ts';
import { programs, range, text } from './simulated.ts';

/** A writer and a reader of the map `m`. busy() lets the reader's code take time, which it does not in a simulation. */
async function pair() {
  const { sim, clusters } = await programs(['writer', 'reader']);
  const node = sim.node('reader');
  const warnings: string[] = [];
  node.logger.warn = ({ code }) => code && warnings.push(code);
  let untilMs = 0;
  for (const clock of ['clockMs', 'wallMs']) {
    const read = node[clock].bind(node);
    node[clock] = (nowMs: number) => read(Math.max(nowMs, untilMs));
  }
  const nowMs = () => Math.max(untilMs, sim.nowMs);
  const busy = (ms: number) => {
    untilMs = nowMs() + ms;
    sim.block('reader', untilMs - sim.nowMs);
  };
  const open = (name: string) => clusters.map((cluster) => cluster.map(name));
  const [writer, reader] = open('m');
  await sim.runAsync(2000);
  async function repeat(times: number, everyMs: number, write: (i: number) => unknown) {
    for (const i of range(times)) {
      write(i);
      await sim.runAsync(everyMs);
    }
  }
  return { sim, clusters, writer, reader, warnings, busy, nowMs, open, repeat };
}

/** Checks that each change of a key begins where the one before it has ended. */
function mirror() {
  const values = new Map<string, string | undefined>();
  const breaks: object[] = [];
  const add = ({ key, type, value, previous }) => {
    if (text(previous) !== values.get(key) || (type !== 'set' && !previous)) breaks.push({ key, type, previous });
    values.set(key, text(value));
  };
  return { values, breaks, add };
}

describe('a listener that is too slow', () => {
  it('gets the newest value soon, and delays neither its map nor the registry', LONG, async () => {
    const { sim, clusters, writer, reader, busy, repeat } = await pair();
    const registries = clusters.map((cluster) => cluster.registry());
    const seen = mirror();
    reader.on('change', (change) => {
      seen.add(change);
      busy(25);
    });
    let lagMs = 0;
    await repeat(1000, 10, (i) => {
      writer.set('k', `${i}`);
      lagMs = Math.max(lagMs, 10 * (i - Number(seen.values.get('k') ?? 0)));
    });
    void registries[0].register({ name: 'web', port: 80 });
    const isCurrent = () => seen.values.get('k') === '999' && registries[1].names.includes('web');
    expect(await sim.untilAsync(isCurrent, 60_000)).toBeLessThan(500);
    expect(lagMs).toBeLessThan(2000);
    expect(seen.breaks).toEqual([]);
  });

  it('causes one warning when it skips values, and none while it only lags', LONG, async () => {
    const { sim, writer, reader, warnings, busy, repeat } = await pair();
    reader.on('change', () => busy(25));
    await repeat(150, 10, (i) => writer.set(`k${i}`, 'v'));
    await sim.runAsync(5000);
    expect(warnings).toEqual([]);
    for (const _ of range(2)) await repeat(300, 10, (i) => writer.set('k', `${i}`)).then(() => sim.runAsync(5000));
    expect(warnings).toEqual(['HEARSAY_SLOW_LISTENER']);
  });

  it('gets every value as a subscribe() loop with a large `capacity`', LONG, async () => {
    const { sim, writer, reader, warnings, repeat } = await pair();
    const values = [];
    void (async () => {
      for await (const { value } of reader.subscribe({ capacity: 1e6 })) {
        values.push(text(value));
        await new Promise((resolve) => sim.node('reader').link.clock.after(25, resolve));
      }
    })();
    await repeat(300, 10, (i) => writer.set('k', `${i}`));
    await sim.runAsync(6000);
    expect([values, warnings]).toEqual([range(300).map(String), []]);
  });

  // Guarantee map-19
  it('sees another key in time as a loop behind ten busy gauges, and is warned once', LONG, async () => {
    const { sim, writer, reader, warnings, repeat } = await pair();
    const keys = [];
    void (async () => {
      for await (const { key } of reader.subscribe()) {
        keys.push(key);
        await new Promise((resolve) => sim.node('reader').link.clock.after(20, resolve));
      }
    })();
    await repeat(1000, 5, (i) => writer.set(i === 700 ? 'kill' : `gauge${i % 10}`, `${i}`));
    expect([keys.includes('kill'), warnings]).toEqual([true, ['HEARSAY_SLOW_LISTENER']]);
  });

  it('is not hidden by being spread over many maps', LONG, async () => {
    const { sim, busy, open, repeat } = await pair();
    const maps = range(20).map((i) => open(`m${i}`));
    await sim.runAsync(2000);
    for (const [, reader] of maps) reader.on('change', () => busy(2));
    let lagMs = 0;
    await repeat(300, 20, (i) => {
      for (const [writer] of maps) writer.set('k', `${i}`);
      for (const [, reader] of maps) lagMs = Math.max(lagMs, 20 * (i - Number(reader.getJson('k') ?? 0)));
    });
    expect(lagMs).toBeLessThan(2000);
  });

  it('gets every key once, and holds no turn of the event loop for long', LONG, async () => {
    const { sim, writer, reader, busy, nowMs, repeat } = await pair();
    const keys: string[] = [];
    let turnMs = 0;
    reader.on('change', ({ key }) => {
      if (!key.startsWith('k')) return;
      keys.push(key);
      busy(25);
      turnMs = Math.max(turnMs, nowMs() - sim.nowMs);
    });
    await repeat(300, 10, (i) => {
      writer.set(`k${i}`, 'v');
      if (i === 250) reader.set('local', 'v');
    });
    await sim.untilAsync(() => keys.length === 300, 60_000);
    expect(keys.toSorted()).toEqual(
      range(300)
        .map((i) => `k${i}`)
        .sort(),
    );
    expect(turnMs).toBeLessThan(200);
  });

  it('does not delay the registry, also without a busy key', LONG, async () => {
    const { sim, clusters, writer, reader, busy, repeat } = await pair();
    const registries = clusters.map((cluster) => cluster.registry());
    reader.on('change', () => busy(25));
    await repeat(500, 10, (i) => writer.set(`k${i}`, 'v'));
    void registries[0].register({ name: 'web', port: 80 });
    expect(await sim.untilAsync(() => registries[1].names.includes('web'), 60_000)).toBeLessThan(500);
  });

  it('gets each stage of a record, and finds it in the map', LONG, async () => {
    const { sim, writer, reader, busy, repeat } = await pair();
    const stages = [];
    reader.on('change', ({ key }) => {
      stages.push(text(reader.get(key)));
      busy(10);
    });
    const STAGES = ['new', 'paid', undefined];
    await repeat(600, 2, (i) => {
      const key = `job${Math.floor(i / 3)}`;
      return i % 3 === 2 ? writer.delete(key) : writer.set(key, STAGES[i % 3]);
    });
    await sim.runAsync(10_000);
    expect(stages).toEqual(range(200).flatMap(() => STAGES));
  });

  it.each([
    ['close()', ({ reader }) => reader.close()],
    ['leave()', ({ clusters }) => clusters[1].leave()],
  ])('has got all that the map held at %s, and in order beside a busy key', LONG, async (_, end) => {
    const all = await pair();
    const { sim, writer, reader, busy, repeat } = all;
    const [items, dangling] = [new Set(), []];
    reader.on('change', ({ key, value }) => {
      if (key !== 'head') items.add(key);
      else if (!items.has(text(value))) dangling.push(text(value));
      busy(10);
    });
    await repeat(1200, 2, (i) => (i % 2 === 0 ? writer.set(`k${i}`, 'v') : writer.set('head', `k${i - 1}`)));
    await sim.untilAsync(() => reader.size === 601, 60_000);
    await end(all);
    expect([items.size, dangling]).toEqual([600, []]);
  });

  it('gets every value of a key that costs it no time, although another key has blocked it', LONG, async () => {
    const { sim, writer, reader, busy, repeat } = await pair();
    const values = [];
    reader.on('change', ({ key, value }) => (key === 'config' ? busy(700) : values.push(Number(text(value)))));
    await repeat(600, 2, (i) => {
      if (i % 200 === 50) writer.set('config', `${i}`);
      writer.set('seq', `${i}`);
    });
    await sim.runAsync(5000);
    expect(values).toEqual(range(600));
  });

  it("hears of its member's own write before set() returns, and ends with the map's state", LONG, async () => {
    const { sim, writer, reader, busy, repeat } = await pair();
    const seen = mirror();
    reader.on('change', (change) => {
      seen.add(change);
      busy(25);
    });
    await repeat(400, 10, (i) => {
      if (i % 7 === 0) writer.delete(`k${i % 5}`);
      else writer.set(`k${i % 5}`, `${i}`);
      if (i % 51 > 0) return;
      reader.set(`k${i % 5}`, `local ${i}`);
      expect(seen.values.get(`k${i % 5}`)).toBe(`local ${i}`);
    });
    await sim.runAsync(15_000);
    expect(seen.breaks).toEqual([]);
    for (const [key, value] of seen.values) expect(value).toBe(text(writer.get(key)));
  });

  it.each(['synced', 'exchange'])('has seen all that %s() has brought when that resolves', LONG, async (call) => {
    const { sim, writer, reader, busy, repeat } = await pair();
    const keys = new Set<string>();
    reader.on('change', ({ key }) => {
      keys.add(key);
      busy(25);
    });
    await repeat(200, 10, (i) => writer.set(`k${i}`, 'v'));
    const seen = (call === 'synced' ? reader.synced() : reader.exchange('writer')).then(() => keys.size);
    expect(await sim.untilAsync(seen, 60_000)).toBe(200);
  });

  it("takes no value from another map's listener, and gets every value again once it is fast", LONG, async () => {
    const { sim, writer, reader, busy, open, repeat } = await pair();
    const [otherWriter, otherReader] = open('other');
    await sim.runAsync(2000);
    const [values, others] = [[], []];
    let costMs = 25;
    reader.on('change', () => {
      values.push(reader.getJson('k'));
      busy(costMs);
    });
    otherReader.on('change', () => others.push(otherReader.getJson('k')));
    await repeat(200, 10, (i) => [writer, otherWriter].map((map) => map.set('k', `${i}`)));
    await sim.runAsync(5000);
    expect(others).toEqual(range(200));
    values.length = 0;
    costMs = 0;
    sim.block('reader', 1000);
    await repeat(200, 10, (i) => writer.set('k', `${i}`));
    expect(values).toEqual(range(200));
  });
});

it.each([
  { what: 'takes nine tenths of the time', costMs: 9, blockMs: 0, writes: 500 },
  { what: 'is too slow for a short burst', costMs: 25, blockMs: 0, writes: 15 },
  { what: 'is fast, but follows a blocked event loop', costMs: 0.1, blockMs: 3000, writes: 400 },
])('a listener that $what reads every value of a key, in order', LONG, async ({ costMs, blockMs, writes }) => {
  const { sim, writer, reader, busy, repeat } = await pair();
  const values: unknown[] = [];
  reader.on('change', ({ key }) => {
    values.push(reader.getJson(key));
    busy(costMs);
  });
  sim.block('reader', blockMs);
  await repeat(writes, 10, (i) => writer.set('k', `${i}`));
  await sim.runAsync(1000);
  expect(values).toEqual(range(writes));
});

it('a member whose turns take 50 ms keeps up with 300 writes a second', LONG, async () => {
  const { sim, writer, reader, busy, repeat } = await pair();
  sim.map('reader', 'm').observer = () => busy(0.2);
  const { clock } = sim.node('reader').link;
  const turn = () => {
    busy(50);
    clock.soon(turn);
  };
  turn();
  await repeat(3000, 10 / 3, (i) => writer.set(`k${i % 10}`, `${i}`));
  expect(await sim.untilAsync(() => reader.getJson('k9') === 2999, 60_000)).toBeLessThan(500);
});

describe('a subscribe() loop that takes 20 ms a change', () => {
  async function withLoop() {
    const all = await pair();
    const changes = all.reader.subscribe({ capacity: 1024 });
    const { clock } = all.sim.node('reader').link;
    const [seen, values] = [mirror(), []];
    void (async () => {
      for await (const change of changes) {
        seen.add(change);
        values.push(Number(text(change.value)));
        await new Promise<void>((resolve) => clock.after(20, resolve));
      }
    })();
    return { ...all, changes, seen, values };
  }

  // Guarantee map-19
  it('loses no key to a busy one', LONG, async () => {
    const { sim, writer, changes, seen, values, warnings, repeat } = await withLoop();
    await repeat(6000, 5, (i) => {
      writer.set('busy', `${i}`);
      if (i % 200 === 0) writer.set(`quiet${i}`, '1');
    });
    await sim.runAsync(25_000);
    expect([seen.values.size, seen.values.get('busy'), seen.breaks]).toEqual([31, '5999', []]);
    expect([changes.dropped + values.length, warnings]).toEqual([6030, []]);
  });

  it("drops older changes before a key's newest value", LONG, async () => {
    const { sim, writer, seen, repeat } = await withLoop();
    await repeat(1500, 1, (i) => writer.set(...(i % 100 === 99 ? ['status', `${i}`] : [`k${i}`, '0'])));
    await sim.runAsync(25_000);
    expect(seen.values.get('status')).toBe('1499');
  });

  it('gets every value while its buffer has room', LONG, async () => {
    const { sim, writer, values, repeat } = await withLoop();
    await repeat(1200, 5, (i) => writer.set('busy', `${i}`));
    await sim.runAsync(25_000);
    expect(values).toEqual(range(1200));
  });
});
