// A send() without options, under packet loss and to receivers that are gone.
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { nextEvent, startNode, startNodes, TIMEOUT_MS, untilMembers } from '../../helpers/clusters.ts';
import { LONG } from '../../helpers/long.ts';
import { programFolder, runMember } from './member.ts';

/** Drops one packet in 50, in a network namespace of its own. */
const LOSSY = `ip link set lo up mtu 1500 && /usr/sbin/nft 'add table ip t; add chain ip t c { type filter hook prerouting priority -450; }; add rule ip t c numgen random mod 50 0 drop'`;
const hasNamespaces = spawnSync('unshare', ['-rn', 'sh', '-c', LOSSY]).status === 0;

it.runIf(hasNamespaces)('under packet loss, each message arrives once', LONG, async () => {
  const folder = programFolder();
  folder.write(
    'lossy.mjs',
    `import { Cluster } from 'hearsay';
    const options = { profile: 'lan', bind: '127.0.0.1:0' };
    const a = await Cluster.start({ ...options, name: 'a' });
    const b = await Cluster.start({ ...options, name: 'b', seeds: [a.self.address], requireJoin: true, joinTimeoutMs: 30_000 });
    const got = [];
    const arrived = new Promise((resolve) =>
      a.on('message', ({ data }) => got.push(Number.parseInt(Buffer.from(data).toString())) === 500 && resolve()));
    for (let round = 0; round < 10; round++)
      await Promise.all(Array.from({ length: 50 }, (_, i) => b.send('a', String(50 * round + i).padEnd(i % 10 ? 10 : 20_000))));
    await arrived;
    console.log('got', got.length, new Set(got).size);
    process.exit();`,
  );
  const program = folder.node(['-rn', 'sh', '-c', `${LOSSY} && exec "$0" lossy.mjs`, process.execPath], {}, 'unshare');
  await program.until('got', TIMEOUT_MS);
  expect(program.output).toContain('got 500 500');
});

it('a member gets a default message over a stream, and a datagram with reliable: false', async () => {
  const [a, b] = await startNodes(['a', 'b']);
  const via = async (to, options = {}) => {
    const message = nextEvent(b, 'message');
    await a.send(to, 'hello', options);
    return (await message).via;
  };
  expect([await via('b'), await via(b.self.address), await via('b', { reliable: false })]).toEqual([
    'stream',
    'stream',
    'packet',
  ]);
});

it('a member without extensions gets and sends a datagram, as memberlist does', async () => {
  const a = await startNode('a');
  const plain = await startNode('plain', { tuning: { extensions: false }, seeds: [a.self.address] });
  await untilMembers(a, (members) => members.length === 2);
  const messages = Promise.all([nextEvent(a, 'message'), nextEvent(plain, 'message')]);
  await Promise.all([a.send('plain', 'hello'), plain.send('a', 'hello')]);
  expect((await messages).map(({ via }) => via)).toEqual(['packet', 'packet']);
});

it('unawaited messages to a receiver that is killed, or before stop(), do not end their sender', async () => {
  const seed = await startNode('seed', { profile: 'lan' });
  const options = { profile: 'lan', seeds: [seed.self.address], requireJoin: true };
  await runMember(
    { ...options, name: 'receiver' },
    `cluster.on('message', () => process.kill(process.pid, 'SIGKILL')); log('ready');`,
  ).until('ready');
  const sender = runMember(
    { ...options, name: 'sender' },
    `for (let isLost = false; !isLost; ) {
      cluster.send('receiver', 'hello');
      await cluster.send('receiver', 'hello', { reliable: true }).catch(() => (isLost = true));
    }
    await cluster.send('receiver', 'hello');
    cluster.send('seed', 'hello');
    await cluster.stop();`,
  );
  expect([await sender.ended(), sender.output]).toEqual([0, '']);
});

it('a message that is too large or has no receiver is still refused', async () => {
  const [a] = await startNodes(['a', 'b']);
  await expect(a.send('b', new Uint8Array(21 * 2 ** 20))).rejects.toMatchObject({ code: 'ERR_MESSAGE_TOO_LARGE' });
  await expect(a.send('nobody', 'hello')).rejects.toMatchObject({ code: 'ERR_MEMBER_UNKNOWN' });
});
