import { EventEmitter } from 'node:events';
import { expect, test, vi } from 'vitest';
import { WebSocketClients } from '../../../src/cluster/api/shutdown/entry.ts';

test.each([
  [10, 20],
  [10_000, 2],
])('a shutdown looks at %i open streams %i times in 500 ms, and ends them at their limit', async (length, sweeps) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const clients = new Set();
  for (let i = 0; i < length; i++) clients.add({ close: () => clients.clear() });
  const options = { limits: { webSocketMs: 750 }, onOnlyStreams: vi.fn(), onCut: vi.fn() };
  void WebSocketClients.of(Object.assign(new EventEmitter(), { clients })).drain(options, new Promise(() => {}));
  vi.advanceTimersByTime(500);
  expect([options.onOnlyStreams.mock.calls.length, clients.size]).toEqual([sweeps, length]);
  vi.advanceTimersByTime(250);
  expect(options.onCut.mock.calls.map(([names]) => names.length)).toEqual([length]);
});
