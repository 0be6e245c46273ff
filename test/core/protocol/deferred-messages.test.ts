// The messages for layers that a newcomer sends while its address is being validated.
import { expect, it } from 'vitest';
import { bytesOf } from '../../../src/core/util/bytes.ts';
import { ringPosition } from '../../../src/core/util/ring.ts';
import { MESSAGE } from '../../../src/core/wire/constants.ts';
import { senderTag, TAGGED } from '../../../src/core/wire/sender-tag.ts';
import { Simulation } from '../../../src/lab/sim/index.ts';
import { aliveBytes } from '../../helpers/messages.ts';

const LAYER = 40;
const NEWCOMER = bytesOf('newcomer');

/** A member, and a newcomer that it does not know. With `isAnnounced`, the newcomer has just announced itself. */
function meeting(isAnnounced = true) {
  const received: string[] = [];
  const kind = {
    id: LAYER,
    name: 'recorder',
    limits: { bodyBytes: 4096, perSecond: 1000, answers: 0 },
    create: () => ({ receive: (_, from, body) => received.push(`${from.name} ${body[0]}`) }),
  };
  const sim = new Simulation({ layers: [{ kind }] });
  const { engine } = sim.addNode('member');
  const { address } = sim.addNode('newcomer');
  const deliver = (packet: Uint8Array): void =>
    sim.act('member', (_, now) => engine.handlePacket(now, address, packet));
  const send = (...body: number[]): void => {
    const packet = Uint8Array.of(
      MESSAGE.layer,
      LAYER | TAGGED,
      ...body,
      ...senderTag(ringPosition(NEWCOMER), NEWCOMER),
    );
    deliver(packet);
    // A socket uses its buffer again.
    packet.fill(0);
  };
  if (isAnnounced) deliver(aliveBytes('newcomer', address.ip, { incarnation: 0 }));
  return { sim, engine, received, send };
}

it("are delivered once and in order after the newcomer's ack", () => {
  const { sim, engine, received, send } = meeting();
  send(1);
  send(2);
  expect(engine.member('newcomer')).toBeUndefined();
  expect(received).toEqual([]);
  sim.until(() => engine.member('newcomer') !== undefined, 100);
  expect(received).toEqual(['newcomer 1', 'newcomer 2']);
  sim.run(5000);
  expect(received).toHaveLength(2);
  expect(engine.stats.layerMessagesRefused).toBe(0);
});

it('are refused at once beyond the fourth, or when they are larger than a packet', () => {
  const { sim, engine, received, send } = meeting();
  send(...new Uint8Array(2000).fill(9));
  for (const number of [1, 2, 3, 4, 5, 6]) send(number);
  expect(engine.stats.layerMessagesRefused).toBe(3);
  sim.run(100);
  expect(received).toEqual(['newcomer 1', 'newcomer 2', 'newcomer 3', 'newcomer 4']);
});

it('are refused and counted when the newcomer stays silent', () => {
  const { sim, engine, received, send } = meeting();
  sim.crash('newcomer');
  send(1);
  send(2);
  expect(engine.stats.layerMessagesRefused).toBe(0);
  sim.run(5000);
  expect(received).toEqual([]);
  expect(engine.stats).toMatchObject({ layerMessagesRefused: 2, newcomersRefused: 1 });
});

it('do not wait when no validation is running', () => {
  const { engine, received, send } = meeting(false);
  send(1);
  expect(received).toEqual([]);
  expect(engine.stats.layerMessagesRefused).toBe(1);
});
