// Leaves on real sockets: what a program on a phone does.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Cluster, type Leaf, type LeafOptions } from 'hearsay';
import { describe, expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../scripts/helpers/programs.mjs';
import { textOf } from '../../src/core/util/bytes.ts';
import { startNodes } from '../helpers/clusters.ts';
import { LONG } from '../helpers/long.ts';
import { freeAddress } from '../helpers/servers.ts';

async function leaf(near: Cluster | undefined, options: Partial<LeafOptions> = {}): Promise<Leaf> {
  const started = await Cluster.start({ role: 'leaf', seeds: [near?.self.address ?? '127.0.0.1:1'], ...options });
  onTestFinished(() => started.stop());
  return started;
}

describe('a leaf on sockets', () => {
  it('gets broadcasts and sends them, also with keys and a label', LONG, async () => {
    const secret = { keys: [new Uint8Array(32).fill(7)], label: 'blue' };
    const [a] = await startNodes(['a'], secret);
    const phone = await leaf(a, secret);
    const heard = once(phone, 'message');
    await a.broadcast('to all');
    expect(await heard).toEqual([{ from: 'a', data: expect.any(Uint8Array), via: 'broadcast' }]);
    const answered = once(a, 'message');
    expect(await phone.broadcast('from a phone')).toMatchObject({ delivered: 1, silent: 0 });
    const [{ from, data, via }] = await answered;
    expect({ from, text: textOf(data), via }).toEqual({ from: phone.name, text: 'from a phone', via: 'broadcast' });
  });

  it('logs its start, its core members and its stop, and refuses a logger without methods', async () => {
    const [a] = await startNodes(['a']);
    const lines: object[] = [];
    const note = (fields: object, message: string): void => void lines.push({ ...fields, message });
    const phone = await leaf(a, { name: 'phone', logger: { debug: note, info: note, warn: note, error: note } });
    await phone.stop();
    expect(lines).toMatchObject([
      { leaf: 'phone', message: 'leaf started', encrypted: false },
      { leaf: 'phone', message: 'leaf attached', core: a.self.address },
      { leaf: 'phone', message: 'leaf stopped' },
    ]);
    await expect(leaf(a, { logger: { print: note } as never })).rejects.toThrow(/logger: .* without any/);
  });

  it('shares broadcasts with another leaf when there is no member', async () => {
    const port = await freePort();
    const seeds = [`127.0.0.1:${port}`];
    const [first, second] = await Promise.all([leaf(undefined, { port, seeds }), leaf(undefined, { seeds })]);
    expect(second.neighbours).toEqual([first.name]);
    const heard = once(first, 'message');
    expect(await second.broadcast('hello')).toEqual({ delivered: 0, silent: 0, unconfirmed: 0, silentNames: [] });
    expect(await heard).toMatchObject([{ from: second.name, via: 'broadcast' }]);
    await expect(second.broadcast(new Uint8Array(2000))).rejects.toMatchObject({ code: 'ERR_MESSAGE_TOO_LARGE' });
  });

  it('reads and writes maps, finds services, and asks members', LONG, async () => {
    const [a, b] = await startNodes(['a', 'b']);
    for (const node of [a, b]) {
      node.map('settings');
      node.answer(({ from, data }) => `${node.name} to ${from}: ${textOf(data)}`);
    }
    const web = await a.registry().register({ name: 'web', port: 8080, tags: ['v2'] });
    await b.registry().ready('web');
    const phone = await leaf(a);
    const settings = phone.map('settings');
    await settings.set('colour', 'red');
    expect(textOf((await settings.get('colour')) as Uint8Array)).toBe('red');
    expect(await settings.get('nothing')).toBeUndefined();
    await settings.setJson('size', { width: 3 }, { ttlMs: 60_000 });
    expect(await settings.getJson('size')).toEqual({ width: 3 });
    expect((await settings.entries({ prefix: 'col' })).map(([key, value]) => [key, textOf(value)])).toEqual([
      ['colour', 'red'],
    ]);
    expect(await settings.delete('colour')).toBe(true);
    const unknown = [1, 2, 3, 4].map(() => phone.map('unknown').get('x'));
    for (const { reason } of (await Promise.allSettled(unknown)) as PromiseRejectedResult[])
      expect(reason).toMatchObject({ code: 'ERR_MAP_UNAVAILABLE' });
    expect(await phone.registry().names()).toEqual(['web']);
    expect(await phone.registry().instances('web', { tag: 'v2' })).toMatchObject([{ id: `a/${web.name}:8080` }]);
    const { answers, silent } = await phone.ask(['a', 'b'], 'hello');
    expect([...answers.values()].map(textOf).sort()[1]).toMatch(/^b to .*: hello$/);
    expect(silent).toEqual([]);
  });

  it('reads maps and services also when the program of its core member has not opened them', LONG, async () => {
    const [a, b] = await startNodes(['a', 'b']);
    a.map('settings').set('colour', 'red');
    await a.registry().register({ name: 'web', port: 8080 });
    const phone = await leaf(b);
    // Members hear a moment later that a program has opened its first map.
    let colour: Uint8Array | undefined;
    while (colour === undefined)
      colour = await phone
        .map('settings')
        .get('colour')
        .catch(() => undefined);
    // The leaf attaches to the other member, too, and asks one of the two.
    while (b.mapNames().length === 0) {
      expect(textOf((await phone.map('settings').get('colour')) as Uint8Array)).toBe('red');
      expect(await phone.registry().names()).toEqual(['web']);
    }
    expect(b.mapNames()).toEqual(['hearsay.services']);
    // The program of the core member can still choose the options.
    expect(b.map('settings', { antiEntropyIntervalMs: 5000 }).name).toBe('settings');
  });

  it('offers a service, until it goes, whatever happens to its core members', LONG, async () => {
    const [a, b, c] = await startNodes(['a', 'b', 'c']);
    const phone = await leaf(a, { name: 'phone' });
    const offer = await phone.registry().register({ name: 'camera', port: 554, tags: ['hd'], meta: { room: 7 } });
    const [camera] = await c.registry().ready('camera');
    expect(camera).toMatchObject({ host: '127.0.0.1', port: 554, tags: ['hd'], meta: { room: 7 }, status: 'passing' });
    await expect(phone.registry().register({ name: 'camera', port: 554 })).rejects.toThrow(/offers camera:554 already/);
    await expect(phone.registry().register({ name: '?', port: 1 })).rejects.toMatchObject({
      code: 'ERR_ARGUMENT_INVALID',
    });
    const seen = async (node: Cluster, isRight: (statuses: string[]) => boolean): Promise<void> => {
      for await (const { all } of node.registry().watch('camera')) if (isRight(all.map(({ status }) => status))) return;
    };
    offer.set('warning', 'it is dark');
    await seen(c, (statuses) => statuses[0] === 'warning');
    // The others go on offering it, and a new core member hears of it.
    const [first, second] = [a, b, c].filter(({ self }) => phone.cores.includes(self.address)) as [Cluster, Cluster];
    const third = [a, b, c].find((node) => node !== first && node !== second) as Cluster;
    await first.leave();
    await seen(third, (statuses) => statuses.length === 1);
    while (!phone.cores.includes(third.self.address)) await once(phone, 'attached');
    await second.leave();
    await seen(third, (statuses) => statuses.length === 1);
    expect(third.registry().instances('camera')[0]?.member).toBe(third.name);
    await phone.leave();
    await seen(third, (statuses) => statuses.length === 0);
  });

  it('is found by its name, by members and by other leaves', LONG, async () => {
    const [a, b] = await startNodes(['a', 'b']);
    const phone = await leaf(a, { name: 'phone' });
    const other = await leaf(b, { name: 'other' });
    let heard = once(phone, 'message');
    await other.send('phone', 'from a leaf');
    expect(await heard).toMatchObject([{ from: 'other', via: 'stream' }]);
    heard = once(phone, 'message');
    await b.send('phone', 'from a member');
    expect(await heard).toMatchObject([{ from: 'b', via: 'stream' }]);
    expect(await other.find('phone')).toEqual(expect.arrayContaining(['a']));
    await expect(other.send('nobody', '')).rejects.toMatchObject({ code: 'ERR_MEMBER_UNKNOWN' });
  });

  it('says what it cannot do, and what is wrong with its options', async () => {
    const [a] = await startNodes(['a']);
    const phone = await leaf(a, { name: 'phone' });
    expect(() => (phone as unknown as Cluster).members()).toThrow(/members: a leaf holds no list of members; ask/);
    await expect(phone.broadcast(new Uint8Array(70_000))).rejects.toMatchObject({ code: 'ERR_MESSAGE_TOO_LARGE' });
    await expect(Cluster.start({ role: 'leaf', seeds: [] })).rejects.toThrow(/seeds: expected at least one core/);
    await phone.leave();
    await expect(phone.broadcast('x')).rejects.toMatchObject({ code: 'ERR_CLUSTER_STOPPED' });
    const offer = phone.registry().register({ name: 'camera', port: 554 });
    await expect(offer).rejects.toMatchObject({ code: 'ERR_CLUSTER_STOPPED' });
  });

  it('the example of a phone does what it says', LONG, async () => {
    const [a] = await startNodes(['a']);
    a.map('settings').set('colour', 'green');
    await a.registry().register({ name: 'web', port: 8080 });
    const phone = spawn(process.execPath, ['examples/leaf/phone.mjs', a.self.address]);
    const heard = once(a, 'message');
    let text = '';
    for await (const part of phone.stdout.setEncoding('utf8')) {
      text += part;
      if (text.includes('web is at')) phone.kill('SIGINT');
    }
    expect(await heard).toMatchObject([{ from: `phone-${phone.pid}`, via: 'broadcast' }]);
    expect(text.split('\n')).toEqual([
      `phone-${phone.pid} is attached to ${a.self.address}`,
      '1 members have heard of me',
      'the colour is green',
      'web is at 127.0.0.1:8080',
      '',
    ]);
  });

  it('starts without a core member, and attaches when there is one', LONG, async () => {
    await expect(leaf(undefined, { requireJoin: true })).rejects.toMatchObject({ code: 'ERR_JOIN_FAILED' });
    const address = await freeAddress();
    const phone = await leaf(undefined, { seeds: [address] });
    expect(phone.cores).toEqual([]);
    const attached = once(phone, 'attached');
    await startNodes(['a'], { bind: address });
    expect(await attached).toEqual([address]);
  });
});
