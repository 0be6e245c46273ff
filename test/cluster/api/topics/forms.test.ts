// JSON, signals, wildcards and loggers, at a member and at a leaf.
import { getEventListeners } from 'node:events';
import { Cluster } from 'hearsay';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { range } from '../../../features/topics/scene.ts';
import { startNode, TIMEOUT_MS } from '../../../helpers/clusters.ts';

const POLL = { timeout: TIMEOUT_MS, interval: 5 };
const INVALID = { code: 'ERR_ARGUMENT_INVALID' };

describe.each(['member', 'leaf'])('a %s', (role) => {
  async function start(logger) {
    const other = await startNode('other', { thread: 'inline' });
    const options = { name: 'node', seeds: [other.self.address], logger };
    const node = await (role === 'leaf'
      ? Cluster.start({ ...options, role })
      : startNode('node', { ...options, thread: 'inline' }));
    onTestFinished(() => node.stop());
    return { node, other };
  }

  async function startLogged() {
    const warnings = [];
    return { warnings, ...(await start({ warn: ({ code }, text) => warnings.push(`${code} ${text}`) })) };
  }

  test('publishes and gets JSON, and skips what is none', async () => {
    const { node, other, warnings } = await startLogged();
    const [heard, bytes] = [[], []];
    node.subscribeJson('t', (message) => heard.push(message));
    other.subscribe('out', ({ data }) => bytes.push(Buffer.from(data).toString()));
    await Promise.all([node.subscribed(), other.subscribed()]);
    for (const text of ['{', '', 'hello']) await other.publish('t', text);
    for (const value of [{ a: ['é'] }, null]) await other.publishJson('t', value);
    await node.publishJson('out', 'text', { confirm: true });
    const from = { topic: 't', from: 'other', via: 'stream' };
    await expect
      .poll(() => [heard, bytes], POLL)
      .toEqual([
        [
          { ...from, data: { a: ['é'] } },
          { ...from, data: null },
        ],
        ['"text"'],
      ]);
    expect(warnings).toEqual([expect.stringMatching(/^HEARSAY_NOT_JSON .*"other".*"t"/)]);
    expect((role === 'leaf' ? node.stats : await node.stats()).notJson).toBe(3);
    await expect(node.publishJson('t', undefined)).rejects.toMatchObject(INVALID);
    await expect(node.publishJson('t', 1n)).rejects.toMatchObject({ code: 'ERR_ARGUMENT_INVALID' });
  });

  test('lets a running listener of JSON finish before it leaves', async () => {
    const { node } = await startLogged();
    const steps = [];
    let finish: (() => void) | undefined;
    node.subscribeJson('t', async () => {
      await new Promise((resolve) => {
        finish = resolve;
      });
      steps.push('finished');
    });
    await node.publishJson('t', 1);
    await expect.poll(() => finish, POLL).toBeDefined();
    const left = node.leave().then(() => steps.push('left'));
    setTimeout(finish, 100);
    await left;
    expect(steps).toEqual(['finished', 'left']);
  });

  test('ends subscriptions with their signal, and leaves no listener on it', async () => {
    const { node } = await startLogged();
    const [first, second] = [new AbortController(), new AbortController()];
    const heard = [];
    const listen = (name, signal) => node.subscribe('t', () => heard.push(name), { signal });
    const listeners = () => [first, second].map(({ signal }) => getEventListeners(signal, 'abort').length);
    for (const _ of range(20)) listen('aborted', first.signal);
    listen('never', AbortSignal.abort());
    listen('ended', second.signal)();
    expect(listeners()).toEqual([1, 0]);
    listen('kept', second.signal);
    first.abort();
    await node.publish('t', 'x');
    await expect.poll(() => heard, POLL).toEqual(['kept']);
    expect(() => listen('bad', 5)).toThrow(expect.objectContaining(INVALID));
    await node.stop();
    expect(listeners()).toEqual([0, 0]);
  });

  test.each([true, false])('ends the wait of publish() with a signal and still sends, confirm: %s', async (confirm) => {
    const { node, other } = await startLogged();
    const heard = [];
    other.subscribeJson('t', ({ data }) => heard.push(data));
    await other.subscribed();
    const controller = new AbortController();
    const options = { confirm, signal: controller.signal };
    const listeners = () => getEventListeners(controller.signal, 'abort').length;
    const many = Promise.all(range(20).map((i) => node.publishJson('t', i, options)));
    expect(listeners()).toBe(1);
    await many;
    expect(listeners()).toBe(0);
    const waiting = node.publish('t', '20', options);
    controller.abort('enough');
    const aborted = { code: 'ERR_ABORTED', cause: 'enough', members: expect.any(Array) };
    await expect(waiting).rejects.toMatchObject(aborted);
    await expect(node.publishJson('t', 21, options)).rejects.toMatchObject(aborted);
    await expect(node.publishJson('t', 22, { signal: controller })).rejects.toMatchObject(INVALID);
    await node.flush();
    await expect.poll(() => heard, POLL).toEqual(range(22));
    expect(listeners()).toBe(0);
  });

  test('warns once that * and > are no wildcards, and still matches them as text', async () => {
    const { node, other, warnings } = await startLogged();
    const heard = [];
    for (const topic of ['room.*', 'room.>']) node.subscribe(topic, (message) => heard.push(message.topic));
    await node.subscribed();
    for (const topic of ['room.1', 'room.*']) await other.publish(topic, 'x');
    await expect.poll(() => heard, POLL).toEqual(['room.*']);
    expect(warnings).toEqual([expect.stringMatching(/^HEARSAY_NO_WILDCARD .*"room\." with \{ prefix: true \}/)]);
    expect((await other.stats()).warnings).toBeUndefined();
  });

  test('does not warn of a prefix that ends in >', async () => {
    const { node, warnings } = await startLogged();
    node.subscribe('from:alice->', () => {}, { prefix: true });
    await node.subscribed();
    expect(warnings).toEqual([]);
  });

  test('takes a logger with only log() for info(), and warns the process without warn()', async () => {
    const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    const logger = {
      lines: [],
      log(_, text) {
        this.lines.push(text);
      },
    };
    const { node } = await start(logger);
    node.subscribe('>', () => {});
    expect(logger.lines).toContain(role === 'leaf' ? 'leaf started' : 'cluster started');
    expect(emitWarning.mock.calls.map(([, { code }]) => code)).toEqual(['HEARSAY_NO_WILDCARD']);
  });
});
