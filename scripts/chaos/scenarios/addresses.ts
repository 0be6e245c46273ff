// Hosts whose address is not simply the one that they listen at.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PORT } from '../lan.ts';
import type { NamespaceTestbed } from '../namespace-testbed.ts';
import { eventsOf, form, type Scenario, warningOf, within } from '../scenario.ts';

const KEY = Buffer.alloc(32, 7).toString('base64');

function addressOf(testbed: NamespaceTestbed, name: string): Promise<string> {
  return testbed.member(name).evaluate(({ cluster }) => cluster.self.address);
}

/** One scenario without keys and one with. */
function withAndWithoutKeys(make: (keys: string[]) => Scenario): Scenario[] {
  const keyed = make([KEY]);
  return [make([]), { ...keyed, name: `${keyed.name}-keys` }];
}

/** Gives these hosts a name server that drops all queries. */
async function silenceDns(testbed: NamespaceTestbed, ...names: string[]): Promise<void> {
  const { edge } = await testbed.host('dns');
  await edge.setTable('silence', 'chain incoming {\ntype filter hook input priority 0; policy drop\n}');
  const file = join(testbed.folderOf('dns'), 'resolv.conf');
  writeFileSync(file, `nameserver ${testbed.ipOf('dns')}\n`);
  for (const name of names) await (await testbed.host(name)).inside.run(`mount --bind '${file}' /etc/resolv.conf`);
}

export const ADDRESSES: readonly Scenario[] = [
  ...withAndWithoutKeys((keys) => ({
    name: 'port-mapping',
    claim: 'containers behind mapped ports share services, maps and messages',
    async play(run, testbed) {
      for (const name of ['seed', 'a', 'b']) {
        testbed.setUp(name, { options: { keys } });
        await run.start({ name, seeds: ['seed'], isBehindNat: name !== 'seed' });
      }
      await run.settle(5000);
      await run.work(3000);
      await run.settle(5000);
    },
  })),
  ...withAndWithoutKeys((keys) => ({
    name: 'second-address',
    claim: 'members that advertise another address than their packets come from repair their maps',
    async play(run, testbed) {
      for (const [i, name] of ['seed', 'a', 'b'].entries()) {
        const second = testbed.lan.ipOf(100 + i);
        await (await testbed.host(name)).inside.run(`ip address add ${second}/24 dev eth0`);
        testbed.setUp(name, { options: { keys, advertise: second } });
      }
      await form(run, 'seed', 'a');
      await run.work(3000);
      await run.start({ name: 'b', seeds: ['seed'] });
      await run.settle(5000);
    },
  })),
  {
    name: 'docker-bridge',
    claim: 'a host with a public address and a private bridge advertises the address that routes to its seeds',
    lan: { ipv4: '203.0.113' },
    async play(run, testbed) {
      for (const name of ['seed', 'a', 'b']) {
        const { inside } = await testbed.host(name);
        await inside.run(
          `ip link add docker0 type veth peer name container0
           ip address add 172.17.0.1/16 dev docker0
           ip link set docker0 up; ip link set container0 up`,
        );
      }
      await form(run, 'seed', 'a', 'b');
      for (const name of ['seed', 'a']) assert.equal(await addressOf(testbed, name), `${testbed.ipOf(name)}:${PORT}`);
    },
  },
  {
    name: 'ipv6-only',
    claim: 'hosts without IPv4 form a cluster',
    lan: { ipv4: '', ipv6: true },
    async play(run, testbed) {
      await form(run, 'seed', 'a', 'b');
      assert.equal(await addressOf(testbed, 'a'), `[${testbed.ipOf('a')}]:${PORT}`);
    },
  },
  {
    name: 'dual-stack',
    claim: 'members whose seeds have addresses of both families, or IPv6 only, form one cluster',
    lan: { ipv6: true },
    async play(run, testbed) {
      const seeds = [testbed.ipOf('seed', 4), testbed.ipOf('seed', 6)];
      for (const name of ['seed', 'a']) testbed.setUp(name, { options: { seeds } });
      testbed.setUp('b', { options: { seeds: seeds.slice(1) } });
      await form(run, 'seed', 'a', 'b');
      assert.equal(await addressOf(testbed, 'a'), `${testbed.ipOf('a', 4)}:${PORT}`);
      assert.equal(await addressOf(testbed, 'b'), `[${testbed.ipOf('b', 6)}]:${PORT}`);
    },
  },
  {
    name: 'address-change',
    claim: 'a member whose address is gone warns, names `advertise` and is not ready, until the address is back',
    async play(run, testbed) {
      await form(run, 'seed', 'a', 'b');
      const { inside } = await testbed.host('b');
      const move = (ip: string): Promise<void> =>
        inside.run(`ip -4 address flush dev eth0; ip address add ${ip}/24 dev eth0`);
      const isReachable = (): Promise<boolean> => testbed.member('b').evaluate(({ cluster }) => cluster.isReachable);
      await move(testbed.lan.ipOf(200));
      await within(testbed, 60_000, 'b is not reachable', async () => !(await isReachable()));
      await within(testbed, 1000, 'a warning that names advertise', () =>
        /advertise/.test(warningOf(run, 'b', 'HEARSAY_UNREACHABLE') ?? ''),
      );
      await move(testbed.ipOf('b'));
      await run.settle();
      await within(testbed, 30_000, 'b is reachable', isReachable);
    },
  },
  {
    name: 'wrong-advertise',
    claim: 'an agent that advertises an address of nobody logs a warning and is not ready',
    async play(run, testbed) {
      await form(run, 'seed', 'a');
      const flags = ['--join', testbed.ipOf('seed'), '--advertise', testbed.lan.ipOf(200)];
      const agent = await testbed.startAgent('agent', flags);
      await within(testbed, 60_000, '/readyz names advertise', async () => {
        const { status, body } = await agent.request('GET', '/readyz');
        return status === 503 && body.includes('advertise');
      });
      assert.match(agent.log, /HEARSAY_UNREACHABLE/);
    },
  },
  {
    name: 'udp-blocked',
    claim: 'TCP keeps a member alive whose UDP is blocked, and a warning names UDP',
    isExclusive: true,
    async play(run, testbed) {
      await form(run, 'seed', 'a', 'b', 'c');
      const { edge } = await testbed.host('c');
      const chain = (hook: string): string =>
        `chain ${hook} {\ntype filter hook ${hook} priority 0\nmeta l4proto udp drop\n}`;
      await edge.setTable('blocked', `${chain('input')}\n${chain('output')}`);
      await testbed.wait(30_000);
      assert.deepEqual(eventsOf(run, 'dead'), []);
      assert.match(warningOf(run, 'c', 'HEARSAY_UDP_BLOCKED') ?? '', /UDP/);
      await edge.setTable('blocked', '');
      await run.settle();
    },
  },
  {
    name: 'silent-dns',
    claim: 'start returns when one seed has answered, and SIGTERM ends an agent that still waits for DNS',
    async play(run, testbed) {
      await silenceDns(testbed, 'a', 'agent');
      const unknown = ['one.example', 'two.example'];
      await form(run, 'seed');
      testbed.setUp('a', { options: { seeds: [...unknown, testbed.ipOf('seed')] } });
      let sinceMs = testbed.nowMs;
      await run.start({ name: 'a', seeds: [] });
      // The resolver gives up after 10 s.
      assert.ok(testbed.nowMs - sinceMs < 5000, `the start took ${testbed.nowMs - sinceMs} ms`);
      await run.settle(5000);

      const flags = ['--join', unknown.join(), '--leave-timeout', '2s'];
      const host = await testbed.host('agent');
      const agent = await testbed.startAgent('agent', flags);
      await within(testbed, 10_000, 'the agent has bound its port', () =>
        host.inside.run(`ss -Huln sport = :${PORT} | grep -q .`).then(
          () => true,
          () => false,
        ),
      );
      sinceMs = testbed.nowMs;
      await agent.stop('SIGTERM');
      assert.ok(testbed.nowMs - sinceMs < 3000, `SIGTERM took ${testbed.nowMs - sinceMs} ms`);
    },
  },
];
