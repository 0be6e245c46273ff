import { expect, it } from 'vitest';
import { packArrivals, packSends, unpackArrivals, unpackSends } from '../../src/cluster/bridge/map-packets.ts';
import { COPIED_BYTES_MAX } from '../../src/core/util/bytes.ts';

const bytes = Uint8Array.of(1, 2, 3);
const send = (to, more) => ({ kind: 'send', to, bytes, isReliable: false, isDense: false, id: 0, ...more });
const message = (from, payload) => ({ type: 'mapMessage', layer: 'maps', from, payload });

it('one packet for several members crosses to the engine unchanged', () => {
  const commands = [send('a'), send('b'), send('')];
  expect(unpackSends(structuredClone(packSends(commands)))).toEqual(commands);
});

it.each([{ bytes: Uint8Array.of(4) }, { isReliable: true }, { isDense: true }, { id: 7 }, { kind: 'checksum' }])(
  'a turn with a command that has %o is not packed',
  (more) => expect(packSends([send('a'), send('b', more)])).toBeUndefined(),
);

it('messages cross to the program unchanged and in order', () => {
  const events = [message('a', bytes), message('b', Uint8Array.of(4))];
  expect(unpackArrivals(structuredClone(packArrivals(events)))).toEqual(events);
});

it('a batch with another event or a long message is not packed', () => {
  for (const other of [{ type: 'mapSent', id: 1 }, message('b', new Uint8Array(COPIED_BYTES_MAX + 1))])
    expect(packArrivals([message('a', bytes), other])).toBeUndefined();
});
