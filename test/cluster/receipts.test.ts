import { expect, it } from 'vitest';
import { RECEIPTS_BYTES, Receipts } from '../../src/cluster/bridge/receipts.ts';
import { EventOutbox } from '../../src/cluster/runtime/event-outbox.ts';
import { LONG } from '../helpers/long.ts';

/** An outbox wired as on the engine's thread, and a program that takes a batch when it is told to. */
function threads() {
  const memory = new SharedArrayBuffer(RECEIPTS_BYTES);
  const [engine, program] = [new Receipts(memory), new Receipts(memory)];
  const posted = [];
  const seen = { payloads: [], wakeUps: 0 };
  const outbox = new EventOutbox((events, taken) => {
    posted.push(events);
    engine.expect(events, taken);
  });
  const send = (payload) => outbox.push([{ type: 'message', from: 'b', payload, via: 'packet' }]);
  const take = () => {
    const events = posted.shift();
    seen.payloads.push(...events.map(({ payload }) => payload[0]));
    if (!program.give()) return;
    seen.wakeUps++;
    engine.collect();
  };
  return { outbox, posted, seen, send, take };
}

it('a program that keeps up never wakes the engine', () => {
  const { seen, send, take } = threads();
  for (let i = 0; i < 10; i++) {
    send(Uint8Array.of(i));
    take();
  }
  expect(seen).toEqual({ payloads: [0, 1, 2, 3, 4, 5, 6, 7, 8, 9], wakeUps: 0 });
});

it('events that wait for a slow program arrive without further traffic, in any interleaving', LONG, () => {
  for (let pattern = 0; pattern < 1024; pattern++) {
    const { posted, seen, send, take } = threads();
    let sent = 0;
    for (let step = 0; step < 10; step++) {
      if ((pattern >> step) & 1 && posted.length > 0) take();
      else send(Uint8Array.of(sent++));
    }
    while (posted.length > 0) take();
    expect(seen.payloads).toEqual(Array.from({ length: sent }, (_, i) => i));
  }
});

it('a program that is behind gets its next batch while it works on the present one', () => {
  const { posted, send, take } = threads();
  for (let i = 0; i < 3; i++) send(Uint8Array.of(i));
  take();
  expect(posted).toHaveLength(2);
});

it('a long message stops counting against the limit as soon as it is taken', () => {
  const { outbox, send, take } = threads();
  send(new Uint8Array(1 << 20));
  take();
  expect(outbox.stats).toMatchObject({ waiting: 0, waitingBytes: 0 });
});
