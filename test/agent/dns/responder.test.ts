// Questions and answers as bytes, about a simulated cluster. A decoder of others reads the answers.
import { describe, expect, it } from 'vitest';
import { Names } from '../../../src/agent/dns/names.ts';
import { DnsResponder } from '../../../src/agent/dns/responder.ts';
import type { Registration } from '../../../src/index.ts';
import { Simulation } from '../../../src/lab/sim/index.ts';
import { LONG } from '../../helpers/long.ts';
import { zonedCluster } from '../../helpers/zones.ts';
import { ask, catalogOf, question } from './ask.ts';

/** Three members at 10.0.0.1 to 10.0.0.3, each with `instances` of web. The last one has the DNS server. */
async function start(instances = 1) {
  const sim = new Simulation({ seed: 1, profile: 'fast' });
  for (const name of ['web-1', 'Web-2.example.com', 'web:3']) sim.addNode(name);
  sim.joinAll();
  const own: Registration[] = [];
  for (const name of ['web-1', 'Web-2.example.com', 'web:3']) {
    const registry = sim.cluster(name).registry();
    for (let i = 0; i < instances; i++)
      own.push(await registry.register({ name: 'web', port: 8080 + i, tags: [name, 'Blue'], weight: 10 }));
  }
  const cluster = sim.cluster('web:3');
  const registry = cluster.registry();
  await sim.untilAsync(() => registry.instances('web').length === 3 * instances, 5000);
  let nowMs = 0;
  const clock = { now: () => (nowMs += 1000) };
  const catalog = catalogOf(registry);
  const names = new Names(cluster, catalog, clock);
  const responder = new DnsResponder(names, { domains: ['hearsay', 'consul'], ttl: 7, server: '127.0.0.1' });
  return { sim, cluster, registry, own, responder };
}

/** For tests that only ask. */
const unchanged = start();
const SOA = 'hearsay SOA ns.hearsay hostmaster.hearsay 7';

describe('DNS for services', () => {
  it('a service name gives the addresses of its instances, whatever the case of its letters', async () => {
    const { responder } = await unchanged;
    const found = [1, 2, 3].map((i) => `web.service.hearsay A 10.0.0.${i}`);
    expect(ask(responder, 'web.service.hearsay')).toMatchObject({ found, result: 'NOERROR', isCut: false });
    expect(ask(responder, 'WEB.Service.hearsay').found).toHaveLength(3);
    expect(ask(responder, 'web.service.hearsay', 'ANY').found).toEqual(found);
    expect(ask(responder, 'web.service.consul').found).toHaveLength(3);
  });

  it('a tag before the service selects instances, and may have dots and capital letters', async () => {
    const { responder } = await unchanged;
    expect(ask(responder, 'blue.web.service.hearsay').found).toHaveLength(3);
    expect(ask(responder, 'web-2.example.com.web.service.hearsay').found).toEqual([
      'web-2.example.com.web.service.hearsay A 10.0.0.2',
    ]);
    expect(ask(responder, 'green.web.service.hearsay').result).toBe('NXDOMAIN');
  });

  it('the end of a tag with dots exists as a name while the tag has instances', async () => {
    const { sim, registry, own, responder } = await start();
    for (const name of ['example.com.web.service.hearsay', 'com.web.service.dc1.hearsay'])
      expect(ask(responder, name), name).toMatchObject({ found: [], result: 'NOERROR', authority: [SOA] });
    for (const name of ['ample.com.web.service.hearsay', 'com.db.service.hearsay', 'com.web.service.dc2.hearsay'])
      expect(ask(responder, name).result, name).toBe('NXDOMAIN');
    own[1]?.set('critical', 'the disk is full');
    await sim.untilAsync(() => registry.instances('web').length === 2, 1000);
    expect(ask(responder, 'com.web.service.hearsay').result).toBe('NXDOMAIN');
  });

  it('SRV gives ports and weights, and the addresses of all targets, also where the name of a member is no host name', async () => {
    const { responder } = await unchanged;
    const { found, more } = ask(responder, 'web.service.hearsay', 'SRV', { udpBytes: 4096 });
    expect(found).toEqual([
      'web.service.hearsay SRV 1 10 8080 0a000003.addr.hearsay',
      'web.service.hearsay SRV 1 10 8080 Web-2.example.com.node.hearsay',
      'web.service.hearsay SRV 1 10 8080 web-1.node.hearsay',
    ]);
    expect(more).toEqual([
      '0a000003.addr.hearsay A 10.0.0.3',
      'Web-2.example.com.node.hearsay A 10.0.0.2',
      'web-1.node.hearsay A 10.0.0.1',
    ]);
    for (const address of more) {
      const [target = ''] = address.split(' ');
      expect(ask(responder, target).found).toEqual([address]);
    }
  });

  it('the names of RFC 2782 work with the protocol or a tag, and without the label "service"', async () => {
    const { responder } = await unchanged;
    for (const name of [
      '_web._tcp.service.hearsay',
      '_web._tcp.hearsay',
      '_web._blue.service.hearsay',
      '_web._tcp.dc1.hearsay',
    ])
      expect(ask(responder, name, 'SRV').found, name).toHaveLength(3);
    expect(ask(responder, '_web._green.service.hearsay', 'SRV').result).toBe('NXDOMAIN');
  });

  it('an instance that fails, drains or has crashed is left out, and without any there is no such name', async () => {
    const { sim, registry, own, responder } = await start();
    own[2]?.set('critical', 'the disk is full');
    await sim.untilAsync(() => registry.instances('web').length === 2, 1000);
    expect(ask(responder, 'web.service.hearsay').found).toHaveLength(2);
    sim.crash('web-1');
    await sim.untilAsync(() => registry.instances('web').length === 1, 1000);
    expect(ask(responder, 'web.service.hearsay').found).toEqual(['web.service.hearsay A 10.0.0.2']);
    await own[1]?.drain();
    expect(ask(responder, 'web.service.hearsay')).toMatchObject({ found: [], result: 'NXDOMAIN', authority: [SOA] });
  });

  it('a service without an IPv6 address exists all the same, so the client still gets its IPv4 address', async () => {
    const { responder } = await unchanged;
    for (const type of ['AAAA', 'MX'] as const)
      expect(ask(responder, 'web.service.hearsay', type)).toMatchObject({
        found: [],
        result: 'NOERROR',
        authority: [SOA],
      });
  });

  it('services that an agent announces are found at their own address, or by the name of their host', async () => {
    const { sim, registry, responder } = await start(0);
    const agent = sim.cluster('web-1').registry();
    await agent.announce({ name: 'My_Cache', id: '1', port: 6379, host: '192.0.2.7' }, 'passing');
    await agent.announce({ name: 'db', id: '1', port: 5432, host: 'db.example.com' }, 'passing');
    await sim.untilAsync(() => registry.instances('db').length === 1, 5000);
    expect(ask(responder, 'my_cache.service.hearsay', 'SRV')).toMatchObject({
      found: ['my_cache.service.hearsay SRV 1 1 6379 c0000207.addr.hearsay'],
      more: ['c0000207.addr.hearsay A 192.0.2.7'],
    });
    expect(ask(responder, 'db.service.hearsay', 'SRV').found).toEqual([
      'db.service.hearsay SRV 1 1 5432 db.example.com',
    ]);
    expect(ask(responder, 'db.service.hearsay').found).toEqual(['db.service.hearsay CNAME db.example.com']);
    await agent.announce({ name: 'db', id: '2', port: 5432, host: '192.0.2.8' }, 'passing');
    await sim.untilAsync(() => registry.instances('db').length === 2, 5000);
    expect(ask(responder, 'db.service.hearsay').found).toEqual(['db.service.hearsay A 192.0.2.8']);
    expect(ask(responder, 'db.service.hearsay', 'AAAA').found).toEqual([]);
  });

  it("an address that is another name of the agent's domain is followed, and a loop ends", async () => {
    const { registry, responder } = await start();
    const hosts = { proxy: 'web-1.node.hearsay', front: 'proxy.service.hearsay', loop: 'loop.service.hearsay' };
    for (const [name, host] of Object.entries(hosts))
      await registry.announce({ name, id: name, port: 80, host }, 'passing');
    expect(ask(responder, 'front.service.hearsay').found).toEqual([
      'front.service.hearsay CNAME proxy.service.hearsay',
      'proxy.service.hearsay CNAME web-1.node.hearsay',
      'web-1.node.hearsay A 10.0.0.1',
    ]);
    expect(ask(responder, 'loop.service.hearsay').found).toEqual(['loop.service.hearsay CNAME loop.service.hearsay']);
  });

  it('an agent that does not know its cluster yet says of no name that it does not exist', async () => {
    const { cluster } = await unchanged;
    const names = new Names(cluster, { registry: undefined, spellingsOf: () => [] }, { now: () => 0 });
    const responder = new DnsResponder(names, { domains: ['hearsay'], ttl: 7, server: '127.0.0.1' });
    for (const name of ['web.service.hearsay', 'web-9.node.hearsay', '9.0.0.10.in-addr.arpa'])
      expect(ask(responder, name)).toMatchObject({ result: 'SERVFAIL', authority: [] });
  });

  it('instances come in another order each time', async () => {
    const { responder } = await start(10);
    const firsts = Array.from({ length: 40 }, () =>
      responder.answer(question('web.service.hearsay', 'SRV'), true)?.readUInt16BE(37 + 16),
    );
    expect(new Set(firsts).size).toBeGreaterThan(3);
  });

  it('with zones, a service is found in our own one as long as it has an instance there, and in a zone that is named', async () => {
    const { sim } = zonedCluster({ sizes: [2, 2], seed: 1 });
    for (const name of ['paris-1', 'rome-0']) await sim.cluster(name).registry().register({ name: 'web', port: 8080 });
    const registry = sim.cluster('paris-0').registry();
    await sim.untilAsync(() => registry.instances('web').length === 2, 20_000);
    let nowMs = 0;
    const names = new Names(sim.cluster('paris-0'), catalogOf(registry), { now: () => (nowMs += 1000) });
    const responder = new DnsResponder(names, { domains: ['hearsay'], ttl: 0, server: '127.0.0.1' });
    const membersOf = (name: string): string[] =>
      ask(responder, name, 'SRV').found.map((text) => text.split(' ').at(-1) as string);
    expect(membersOf('web.service.hearsay')).toEqual(['paris-1.node.hearsay']);
    expect(membersOf('web.service.rome.hearsay')).toEqual(['rome-0.node.hearsay']);
    expect(ask(responder, 'web.service.oslo.hearsay').result).toBe('NXDOMAIN');
    expect(ask(responder, 'paris-1.node.rome.hearsay').result).toBe('NXDOMAIN');
    sim.crash('paris-1');
    await sim.untilAsync(() => registry.instances('web').length === 1, 20_000);
    expect(membersOf('web.service.hearsay')).toEqual(['rome-0.node.hearsay']);
  });

  it('an answer that is too long for UDP says so, and over TCP all instances come', async () => {
    const { responder } = await start(40);
    const plain = ask(responder, 'web.service.hearsay', 'SRV');
    expect(plain).toMatchObject({ isCut: true, result: 'NOERROR' });
    expect(plain.bytes).toBeLessThanOrEqual(512);
    expect(plain.found.length).toBeGreaterThan(8);
    const large = ask(responder, 'web.service.hearsay', 'SRV', { udpBytes: 1232 });
    expect(large.isCut).toBe(true);
    expect(large.bytes).toBeLessThanOrEqual(1232);
    expect(large.found.length).toBeGreaterThan(plain.found.length);
    expect(ask(responder, 'web.service.hearsay', 'SRV', { udpBytes: 8192 }).found).toHaveLength(120);
    const whole = ask(responder, 'web.service.hearsay', 'SRV', { isStream: true });
    expect(whole).toMatchObject({ isCut: false });
    expect([whole.found.length, whole.more.length]).toEqual([120, 3]);
  });

  it('addresses that have no room beside the instances are no reason to ask again', async () => {
    const { responder } = await start(4);
    const { bytes } = ask(responder, 'web.service.hearsay', 'SRV', { isStream: true });
    // One byte less than the answer with its record of EDNS.
    const { found, more, isCut } = ask(responder, 'web.service.hearsay', 'SRV', { udpBytes: bytes + 10 });
    expect([found.length, more.length, isCut]).toEqual([12, 2, false]);
  });

  it('a client that gets no more over UDP hears that it shall ask over TCP', async () => {
    const { responder } = await unchanged;
    expect(ask(responder, 'web.service.hearsay', 'A', { room: 0 })).toMatchObject({
      found: [],
      isCut: true,
      bytes: 37,
    });
  });
});

describe('DNS for members', () => {
  it('a member has its address and its tags, also after it has failed', LONG, async () => {
    const { sim, cluster, responder } = await start();
    await sim.cluster('web-1').setTags({ role: 'db' });
    await sim.untilAsync(() => cluster.member('web-1')?.tags['role'] === 'db', 5000);
    expect(ask(responder, 'web-1.node.hearsay').found).toEqual(['web-1.node.hearsay A 10.0.0.1']);
    expect(ask(responder, 'web-1.node.hearsay', 'TXT').found).toEqual(['web-1.node.hearsay TXT role=db']);
    expect(ask(responder, 'web-9.node.hearsay')).toMatchObject({ result: 'NXDOMAIN', authority: [SOA] });
    sim.crash('web-1');
    await sim.untilAsync(() => cluster.member('web-1')?.status === 'dead', 5000);
    expect(ask(responder, 'web-1.node.hearsay').found).toHaveLength(1);
    expect(ask(responder, '1.0.0.10.in-addr.arpa', 'PTR').result).toBe('NXDOMAIN');
  });

  it('an IP gives the name of the member there', async () => {
    const { responder } = await unchanged;
    expect(ask(responder, '2.0.0.10.in-addr.arpa', 'PTR').found).toEqual([
      '2.0.0.10.in-addr.arpa PTR Web-2.example.com.node.hearsay',
    ]);
  });

  it.each([
    ['7.2.0.192', 'in-addr.arpa'],
    [`${'0.'.repeat(31)}1`, 'ip6.arpa'],
  ])('an unknown address such as %s gets the SOA of %s', async (address, zone) => {
    const { responder } = await unchanged;
    const start = [`${zone} SOA ns.hearsay hostmaster.hearsay 7`];
    expect(ask(responder, `${address}.${zone}`, 'PTR')).toMatchObject({ result: 'NXDOMAIN', authority: start });
    expect(ask(responder, zone, 'SOA').found).toEqual(start);
    expect(ask(responder, zone, 'NS').found).toEqual([`${zone} NS ns.hearsay`]);
  });
});

describe("DNS in Consul's domain", () => {
  it('targets and reverse names have the datacenter, and an address of a service gives its name', async () => {
    const { cluster, registry } = await start();
    await registry.announce({ name: 'db', id: 'db', host: '192.0.2.9', port: 1 }, 'passing');
    const names = new Names(cluster, catalogOf(registry), { now: () => 0 });
    const responder = new DnsResponder(names, { domains: ['consul', 'hearsay'], ttl: 0, server: '127.0.0.1' });
    const found = (name: string, type: 'SRV' | 'PTR' | 'A') =>
      ask(responder, name, type).found.map((one) => one.split(' ').at(-1));
    expect(found('db.service.consul', 'SRV')).toEqual(['c0000209.addr.dc1.consul']);
    expect(found('c0000209.addr.dc1.consul', 'A')).toEqual(['192.0.2.9']);
    expect(found('1.0.0.10.in-addr.arpa', 'PTR')).toEqual(['web-1.node.dc1.consul']);
    expect(found('9.2.0.192.in-addr.arpa', 'PTR')).toEqual(['db.service.dc1.consul']);
  });

  it('the DO bit of a question is copied into the answer', async () => {
    const { responder } = await unchanged;
    const packet = question('web.service.consul', 'A', { udpBytes: 1232 });
    packet.writeUInt16BE(0xffff, packet.length - 4);
    expect(responder.answer(packet, false)?.subarray(-4).readUInt16BE()).toBe(0x8000);
  });
});

describe('DNS for the domain', () => {
  it('the domain has a start, a server and the address of that', async () => {
    const { responder } = await unchanged;
    expect(ask(responder, 'hearsay', 'SOA').found).toEqual([SOA]);
    expect(ask(responder, 'hearsay', 'NS')).toMatchObject({
      found: ['hearsay NS ns.hearsay'],
      more: ['ns.hearsay A 127.0.0.1'],
    });
    expect(ask(responder, 'ns.consul').found).toEqual(['ns.consul A 127.0.0.1']);
  });

  it.each([
    'hearsay',
    'service.hearsay',
    'dc1.hearsay',
    'service.dc1.hearsay',
    '_tcp.hearsay',
    'com.node.hearsay',
    '0.10.in-addr.arpa',
  ])('resolvers that ask for one label after the other go on after %s', async (name) => {
    expect(ask((await unchanged).responder, name)).toMatchObject({ found: [], result: 'NOERROR' });
  });

  it('names of other domains are refused', async () => {
    const { responder } = await unchanged;
    for (const name of ['example.com', 'hearsay.example.com', '.']) expect(ask(responder, name).result).toBe('REFUSED');
  });
});
