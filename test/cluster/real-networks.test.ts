// Members whose traffic comes from another address than the advertised one, and seeds that never answer.
import { expect, it, vi } from 'vitest';
import { textOf } from '../../src/core/util/bytes.ts';
import { nextEvent, startNode, TIMEOUT_MS, untilMembers } from '../helpers/clusters.ts';
import { LONG } from '../helpers/long.ts';
import { HAS_LOOPBACK_RANGE } from '../helpers/loopback.ts';
import { silentSeed } from '../helpers/servers.ts';

// Only Linux has all of 127.0.0.0/8. It sends from 127.0.0.1 unless a socket is bound to another address.
it.runIf(HAS_LOOPBACK_RANGE).each([
  ['bound to it', [], (ip) => ({ bind: `${ip}:0` })],
  ['bound to all', 'none', (ip) => ({ bind: '0.0.0.0:0', advertise: ip })],
  ['bound to all, with keys', [Buffer.alloc(16, 1)], (ip) => ({ bind: '0.0.0.0:0', advertise: ip })],
])('a member on a second address is recognised as the sender: %s', LONG, async (_, keys, placeAt) => {
  const a = await startNode('a', { keys, ...placeAt('127.0.0.2') });
  // Too long for a packet, and written before anybody can hear of it: only a stream can repair it.
  a.map('m').set('long', 'x'.repeat(50_000));
  a.answer(({ from }) => from);
  const b = await startNode('b', { keys, ...placeAt('127.0.0.3'), seeds: [a.self.address] });
  await untilMembers(a, (members) => members.length === 2);
  await vi.waitFor(() => expect(b.map('m').get('long')).toHaveLength(50_000), TIMEOUT_MS);
  expect(textOf((await b.ask(['a'], 'who am I')).answers.get('a'))).toBe('b');
  for (const reliable of [false, true]) {
    const message = nextEvent(a, 'message');
    await b.send('a', 'hello', { reliable });
    expect(await message).toMatchObject({ from: 'b' });
  }
});

it('start() returns when one seed has answered, while another one is still silent', LONG, async () => {
  const silent = await silentSeed();
  const a = await startNode('a');
  const seeds = [silent.address, a.self.address];
  const b = await startNode('b', { seeds, tuning: { tcpTimeoutMs: 600_000 } });
  expect(b.members()).toHaveLength(2);
});
