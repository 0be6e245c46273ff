import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { beforeEach, expect, it, vi } from 'vitest';
import { READ_MS, ReadPace } from '../../../src/core/transport/tcp.ts';

let nowMs = 0;

beforeEach(() => {
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
});

/** Streams whose chunks each take the time of a whole pass. The log has chunks, ends and passes. */
function expensiveStreams(count: number) {
  const pace = new ReadPace();
  const log: string[] = [];
  const streams = Array.from({ length: count }, (_, i) => {
    const stream = new PassThrough();
    pace.read(stream, (chunk) => {
      nowMs += READ_MS;
      log.push(`${chunk}`);
      setImmediate(() => log.push('pass'));
    });
    return stream.on('end', () => log.push(`end ${i}`));
  });
  return { streams, log, ended: Promise.all(streams.map((stream) => once(stream, 'end'))) };
}

it('streams that send at the same moment are read in several passes of the event loop', async () => {
  const { streams, log, ended } = expensiveStreams(6);
  for (const [i, stream] of streams.entries()) stream.end(`${i}`);
  await ended;
  const passes = log.filter((line) => !line.startsWith('end')).join('');
  expect(passes.replaceAll('pass', '')).toBe('012345');
  // The first chunk is read before the first pass of the line.
  expect(passes).not.toMatch(/\d{3}/);
});

it('a stream that waits reports its end after its data', async () => {
  const { streams, log, ended } = expensiveStreams(3);
  for (const [i, stream] of streams.entries()) stream.end(`${i}`);
  await ended;
  for (const i of [0, 1, 2]) expect(log.indexOf(`end ${i}`)).toBeGreaterThan(log.indexOf(`${i}`));
});

it('a stream that goes on sending does not keep another one waiting', async () => {
  const { streams, log, ended } = expensiveStreams(2);
  const [busy, other] = streams as [PassThrough, PassThrough];
  const send = (left: number): void => {
    if (left === 0) busy.end();
    else busy.write('busy', () => setImmediate(send, left - 1));
  };
  send(20);
  other.end('other');
  await ended;
  expect(log.filter((line) => line !== 'pass').indexOf('other')).toBeLessThan(3);
});
