// @module-tag long
// Pauses and partitions of hosts in real processes. test/features/shards has their timing, in virtual time.
import { Cluster } from 'hearsay';
import { expect, onTestFinished, test } from 'vitest';
import { Folder } from '../../scripts/helpers/programs.mjs';

const POLL = { timeout: 100_000 };

/** SIGUSR2 cuts the process's paths from or to the host `a`. */
const PRELUDE = `
import { Cluster, FaultyNetwork, FaultyTransport, NetTransport, parseAddress } from 'hearsay';
const [name, seed, given] = process.argv.slice(2);
const options = JSON.parse(given);
const network = new FaultyNetwork(1);
process.on('SIGUSR2', () => network.add(({ to }) => (name === 'a' || to.port === cluster.member('a')?.port ? 'drop' : undefined)));
const transport = new FaultyTransport(new NetTransport({ bind: { ...parseAddress(seed), port: 0 } }), network);
const cluster = await Cluster.start({ name, seeds: [seed], thread: 'inline', transport });`;

async function start(program, names, options) {
  const folder = new Folder();
  const witness = await Cluster.start({ name: 'witness', bind: '127.0.0.1:0' });
  const hosts = [];
  onTestFinished(() => {
    for (const host of hosts) host.signal('SIGKILL');
    return Promise.all([folder.end(), witness.stop()]);
  });
  folder.write('host.mjs', `${PRELUDE}\n${program}\nawait owned.ready();\nconsole.log('ready');`);
  for (const name of names) {
    hosts.push(folder.node(['host.mjs', name, witness.self.address, JSON.stringify(options)]));
    await hosts.at(-1).until('ready\n', POLL.timeout);
  }
  return { witness, hosts };
}

const CARTS = `
const owned = cluster.shards('carts', {
  ...options,
  count: 16,
  gain: ({ state }) => new Map(state && JSON.parse(Buffer.from(state))),
  answer: (shard, { key }) => shard.set(key, (shard.get(key) ?? 0) + 1).get(key) + ' ' + name,
  lose: (shard) => JSON.stringify([...shard]),
});`;

/** Puts one item into a cart of the host `a`, and pauses that host until it is declared dead. */
async function pauseOwner(options) {
  const { witness, hosts } = await start(CARTS, ['a', 'b'], options);
  const carts = witness.shards('carts');
  await carts.settled();
  const add = (key, timeoutMs = POLL.timeout) =>
    carts.ask(key, '', { timeoutMs }).then((data) => `${Buffer.from(data)}`);
  let key = 0;
  while ((await add(`${key}`)) !== '1 a') key++;
  hosts[0].signal('SIGSTOP');
  // The member table shows the death before the shards have got its event.
  await new Promise((resolve) => witness.on('dead', ({ name }) => name === 'a' && resolve()));
  return { add: (timeoutMs) => add(`${key}`, timeoutMs), resume: () => hosts[0].signal('SIGCONT') };
}

test('a cart is not answered from an empty copy while its host is paused', async () => {
  const { add, resume } = await pauseOwner({});
  // The outcome is unknown if the time runs out while the refusal of `b` is on its way.
  await expect(add(3000)).rejects.toMatchObject({
    code: expect.toBeOneOf(['ERR_SHARD_UNAVAILABLE', 'ERR_OUTCOME_UNKNOWN']),
  });
  resume();
  expect(await add()).toBe('2 a');
});

test('with a short `takeoverMs`, it is', async () => {
  const { add } = await pauseOwner({ takeoverMs: 1000 });
  expect(await add()).toBe('1 b');
});

const BILLING = `
const owned = cluster.singleton('billing', {
  ...options,
  gain({ signal }) {
    console.log('runs');
    signal.addEventListener('abort', () => console.log('stops'));
  },
});`;

const runs = ({ output }) => output.match(/^(runs|stops)$/gm)?.at(-1) === 'runs';

test.each([
  [{}, [false, true, false]],
  [{ quorum: 1 }, [true, true, false]],
])('with %j and the first of three hosts cut off, a singleton runs on %j', async (options, expected) => {
  const { witness, hosts } = await start(BILLING, ['a', 'b', 'c'], options);
  await witness.singleton('billing').settled();
  await witness.leave();
  for (const host of hosts) host.signal('SIGUSR2');
  await expect.poll(() => hosts.map(runs), POLL).toEqual(expected);
});
