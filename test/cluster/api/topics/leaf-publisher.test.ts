import { expect, onTestFinished, test, vi } from 'vitest';
import { LeafPublisher } from '../../../../src/cluster/leaf/publisher.ts';

test('a leaf that leaves waits five seconds for a core member that does not answer', async () => {
  vi.useFakeTimers();
  onTestFinished(() => vi.useRealTimers());
  const publisher = new LeafPublisher({ home: async () => 1, ask: () => new Promise(() => {}) });
  const drained = vi.fn();
  void publisher.publish('t', new Uint8Array(1));
  void publisher.drain().then(drained);
  await vi.advanceTimersByTimeAsync(4999);
  expect(drained).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1);
  expect(drained).toHaveBeenCalled();
});
