import { expect, test } from 'vitest';
import { startNodes } from '../../helpers/clusters.ts';
import { LONG } from '../../helpers/long.ts';
import { ask, RawClient, TestViewer } from '../http/client.ts';
import { serve } from './serve.ts';

test('failure detection does not feel what clients do to the HTTP server', LONG, async () => {
  const [a, b] = await startNodes(['a', 'b']);
  const server = await serve(a);
  const doubts: string[] = [];
  for (const event of ['suspect', 'dead'] as const) {
    a.on(event, ({ name }) => doubts.push(`a: ${event} ${name}`));
    b.on(event, ({ name }) => doubts.push(`b: ${event} ${name}`));
  }
  const idle = await Promise.all(Array.from({ length: 200 }, () => RawClient.connect(server)));
  const deaf = await Promise.all(Array.from({ length: 20 }, () => TestViewer.connect(server, '/v1/hearsay/live')));
  for (const viewer of deaf) viewer.socket.pause();
  const junk = ['\0\x01\x02\r\n\r\n', 'GET /v1/hearsay/snapshot HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(5)];
  for (const [i, client] of idle.entries()) if (i % 5 < junk.length) client.send(junk[i % 5] as string);
  const body = 'x'.repeat(1 << 18);
  for (let round = 0; round < 3; round++) {
    const requests = Array.from({ length: 30 }, (_, i) =>
      i % 2 === 0
        ? ask(server, '/v1/agent/members')
        : ask(server, '/v1/hearsay/broadcast', { method: 'POST', body, headers: { authorization: 'Bearer wrong' } }),
    );
    // A refused client that still writes may lose its connection instead.
    const replies = await Promise.allSettled(requests);
    const statuses = replies.map((reply) => (reply.status === 'fulfilled' ? reply.value.status : 401));
    expect(new Set(statuses)).toEqual(new Set([200, 401]));
  }
  expect(await a.ping('b')).toBeGreaterThan(0);
  expect([doubts, (await a.stats()).health]).toEqual([[], 0]);
  for (const client of idle) client.socket.destroy();
  for (const viewer of deaf) viewer.socket.terminate();
});
