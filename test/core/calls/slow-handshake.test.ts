// A request link whose handshake lasts longer than the interval of keepalives.
import { describe, expect, it } from 'vitest';
import { PeerLink } from '../../../src/core/driver/links/peer-link.ts';
import { concatBytes } from '../../../src/core/util/bytes.ts';
import { systemNonces } from '../../../src/core/wire/crypto.ts';
import { Keyring } from '../../../src/core/wire/keyring.ts';
import { RecordWriter, sessionKeyOf } from '../../../src/core/wire/link.ts';
import { listen, scene, stamped } from '../../features/topics/scene.ts';

const KEY = new Uint8Array(16).fill(1);
const [OURS, THEIRS] = [new Uint8Array(12).fill(1), new Uint8Array(12).fill(2)];

describe.each([
  ['with', () => Keyring.create([KEY], KEY)],
  ['without', () => undefined],
])('%s keys', (_, keyringOf) => {
  it.each([1100, 1300])('a link opens over a path with a delay of %i ms', async (delayMs) => {
    const { sim, clusters, warnings } = await scene(2, {}, () => ({ tuning: { keyring: keyringOf() } }));
    clusters[1].answer(({ data }) => data);
    sim.rule(({ kind, lengthBytes }) => (kind === 'stream' && lengthBytes > 0 ? { delayMs } : undefined));
    const { answers } = await clusters[0].ask(['n1'], new Uint8Array(20_000), { timeoutMs: 20_000 });
    expect([[...answers.keys()], warnings.flat()]).toEqual([['n1'], []]);
  });

  it('a link opens although its publisher is paused in the handshake', async () => {
    const { sim, clusters, warnings } = await scene(2, { profile: 'lan' }, () => ({
      tuning: { keyring: keyringOf() },
    }));
    const heard = listen(sim, clusters[1], 't');
    await clusters[1].subscribed();
    const accepted = sim.node('n1').traffic.streamsAccepted;
    sim.rule(({ kind }) => (kind === 'stream' ? { delayMs: 20 } : undefined));
    await clusters[0].publish('t', stamped(sim, 0));
    await sim.untilAsync(() => sim.node('n1').traffic.streamsAccepted > accepted, 1000);
    await sim.runAsync(45);
    sim.pause('n0', 2400);
    await sim.runAsync(5000);
    expect([heard.ids, heard.gaps, warnings.flat()]).toEqual([[0], [], []]);
  });

  /** Dials a member that writes these records after its key. Returns the link's events. */
  function dial(script) {
    const keys = { keyring: keyringOf(), verifyIncoming: true, verifyOutgoing: true, nonces: systemNonces() };
    const events = [];
    const link = new PeerLink({ kind: 'opened', id: 1 }, { write() {}, destroy() {} }, OURS, {
      keys,
      silentTicksMax: 10,
      session: { handOver: () => false, isStalled: () => false },
      mayConfirm: () => true,
      emit: ({ kind }) => events.push(kind),
      reject() {},
      count() {},
      forget() {},
    });
    const key = sessionKeyOf(keys, THEIRS, OURS);
    const handshake = new RecordWriter(keys, THEIRS, OURS);
    const session = new RecordWriter({ ...keys, keyring: keys.keyring?.withOnly(key) }, THEIRS, OURS);
    const records = {
      k: () => handshake.write(0, 0, []),
      d: () => handshake.write(0, 0, [Uint8Array.of(1)]),
      s: () => session.write(0, 0, [Uint8Array.of(1)]),
    };
    const bytes = concatBytes([THEIRS, handshake.write(0, 0, [key]), ...[...script].map((kind) => records[kind]())]);
    for (let at = 0; at < bytes.length; at += 7) link.read(bytes.subarray(at, at + 7));
    return events;
  }

  it('a session follows the key', () => {
    expect(dial('ss')).toEqual(['opened', 'data', 'data']);
  });

  it.each([
    ['data', 'ds', []],
    ['a keepalive', 'ks', []],
    ['a keepalive after the session has begun', 'ssk', ['data', 'data']],
  ])("the handshake's writer may not send %s", (_, script, before) => {
    expect(dial(script)).toEqual(['opened', ...before, 'closed']);
  });
});
