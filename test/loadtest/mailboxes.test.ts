import { expect, it } from 'vitest';
import { Mailboxes } from '../../src/loadtest/mailboxes.ts';
import { Prng } from '../../src/util/prng.ts';

it.each([20, 700])('each owner gets its packets of up to %i bytes unchanged and in order', (longest) => {
  const prng = new Prng(longest);
  const mail = new Mailboxes(5, 2048);
  let waiting: { owner: number; port: number; bytes: Uint8Array }[] = [];
  let refused = 0;
  for (let port = 0; port < 3000; port++) {
    const owner = prng.below(5);
    if (prng.below(3) > 0) {
      const bytes = new Uint8Array(1 + prng.below(longest)).fill(port);
      if (mail.put(owner, { ip: new Uint8Array(4), port }, bytes)) waiting.push({ owner, port, bytes });
      else refused++;
    } else {
      const got: typeof waiting = [];
      mail.take(owner, { addPacket: (from, bytes) => got.push({ owner, port: from.port, bytes: bytes.slice() }) });
      expect(got).toEqual(waiting.filter((packet) => packet.owner === owner));
      waiting = waiting.filter((packet) => packet.owner !== owner);
    }
    expect(mail.nextOwner).toBe(waiting[0]?.owner ?? -1);
  }
  expect(refused).toBeGreaterThan(0);
  expect(refused).toBeLessThan(1500);
});
