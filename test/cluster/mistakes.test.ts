// Mistakes that JavaScript accepts get the message that fixes them.
import { once } from 'node:events';
import { Cluster, Leaf } from 'hearsay';
import { expect, onTestFinished, test } from 'vitest';
import { startNode } from '../helpers/clusters.ts';

test.each([
  ['join', 'seeds'],
  ['retry_join', 'seeds'],
  ['nodeName', 'name'],
  ['encrypt', 'keys'],
  ['joinTimeout', 'joinTimeoutMs'],
])('the option %s suggests %s', async (given, meant) => {
  await expect(Cluster.start({ [given]: 'x' })).rejects.toThrow(`${given}: unknown option, did you mean "${meant}"?`);
});

test.each([Cluster, Leaf])('a call of the constructor names start(): %#', (Class) => {
  expect(() => Reflect.construct(Class, [{ seeds: ['127.0.0.1'] }])).toThrow(/use `await (Cluster|Leaf)\.start\(/);
});

test('a listener for an event that does not exist causes one warning, which names the right event', async () => {
  const cluster = await startNode('a', { thread: 'inline' });
  const leaf = await Leaf.start({ seeds: [cluster.self.address] });
  onTestFinished(() => leaf.stop());
  const messages: string[] = [];
  const note = ({ code, message }: NodeJS.ErrnoException) => code === 'HEARSAY_UNKNOWN_EVENT' && messages.push(message);
  process.on('warning', note);
  onTestFinished(() => void process.off('warning', note));
  for (const name of ['failed', 'failed', 'dead', 'error', 'left', 'mesage', Symbol('own')])
    cluster.once(name as never, () => {});
  cluster.map('m').addListener('update' as never, () => {});
  leaf.prependListener('join' as never, () => {});
  await once(process, 'warning');
  await new Promise(setImmediate);
  expect(messages).toEqual([
    'a cluster has no event "failed"; did you mean "dead"?',
    'a cluster has no event "left"; did you mean "leave"?',
    'a cluster has no event "mesage"; did you mean "message"?',
    'a map has no event "update"; did you mean "change"?',
    'a leaf has no event "join"; it has message, attached, detached, error',
  ]);
});
