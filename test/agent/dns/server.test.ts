// The DNS server on real sockets, asked by Node's own resolver and by clients that behave badly.
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { DNS_LIMITS } from '../../../src/agent/dns/limits.ts';
import { Names } from '../../../src/agent/dns/names.ts';
import { DnsResponder } from '../../../src/agent/dns/responder.ts';
import { type Answer, DnsServer } from '../../../src/agent/dns/server.ts';
import { Simulation } from '../../../src/lab/sim/index.ts';
import { LONG } from '../../helpers/long.ts';
import { catalogOf, question, read } from './ask.ts';

const faults: unknown[] = [];
let answers = 0;
let firstAnswer: Promise<void>;
let server: DnsServer | undefined;
afterEach(async () => {
  await server?.close();
  expect(faults.splice(0)).toEqual([]);
});

/** One member with `instances` of the service web. */
async function start(instances = 1): Promise<DnsServer> {
  const sim = new Simulation({ seed: 1 });
  sim.addNode('a');
  const cluster = sim.cluster('a');
  const registry = cluster.registry();
  for (let i = 0; i < instances; i++) await registry.register({ name: 'web', port: 8000 + i });
  const names = new Names(cluster, catalogOf(registry), { now: () => performance.now() });
  const responder = new DnsResponder(names, { domains: ['hearsay'], ttl: 0, server: '127.0.0.1' });
  answers = 0;
  let noteAnswer: () => void;
  firstAnswer = new Promise((resolve) => {
    noteAnswer = resolve;
  });
  const answer: Answer = (...packet) => {
    answers++;
    noteAnswer();
    return responder.answer(...packet);
  };
  server = await DnsServer.listen({ host: 'localhost', port: 0, answer, onFault: (fault) => faults.push(fault) });
  return server;
}

/** A question with its length before it, as TCP needs it. */
function framed(name: string): Buffer {
  const packet = question(name, 'SRV');
  return Buffer.concat([Buffer.from([packet.length >> 8, packet.length & 255]), packet]);
}

describe('the DNS server on sockets', () => {
  it("Node's resolver finds a service, and takes TCP by itself when there are too many instances", async () => {
    const { host, port } = await start(300);
    const resolver = new Resolver({ tries: 2, timeout: 10_000 });
    resolver.setServers([host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`]);
    expect(await resolver.resolve4('web.service.hearsay')).toEqual(['10.0.0.1']);
    const found = await resolver.resolveSrv('_web._tcp.service.hearsay');
    expect(found).toHaveLength(300);
    expect(found[0]).toMatchObject({ name: 'a.node.hearsay', priority: 1, weight: 1 });
    expect(await resolver.reverse('10.0.0.1')).toEqual(['a.node.hearsay']);
    await expect(resolver.resolve4('db.service.hearsay')).rejects.toMatchObject({ code: 'ENOTFOUND' });
    await expect(resolver.resolve6('web.service.hearsay')).rejects.toMatchObject({ code: 'ENODATA' });
  });

  it('a packet without a meaning gets no answer, and the next question gets one', async () => {
    const { host, port } = await start();
    const client = createSocket(host.includes(':') ? 'udp6' : 'udp4');
    client.send(Buffer.from('hello'), port, host);
    client.send(question('web.service.hearsay'), port, host);
    const [answer] = (await once(client, 'message')) as [Buffer];
    client.close();
    expect(read(answer).found).toEqual(['web.service.hearsay A 10.0.0.1']);
  });

  it('questions over TCP may come together and in pieces, and are answered in their order', async () => {
    const { host, port } = await start();
    const client = connect(port, host);
    const bytes = Buffer.concat([framed('web.service.hearsay'), framed('db.service.hearsay')]);
    client.write(bytes.subarray(0, 5));
    client.write(bytes.subarray(5, 50));
    client.end(bytes.subarray(50));
    const received = Buffer.concat(await client.toArray());
    const length = received.readUInt16BE(0);
    expect(read(received.subarray(2, 2 + length)).found).toEqual(['web.service.hearsay SRV 1 1 8000 a.node.hearsay']);
    expect(read(received.subarray(4 + length)).result).toBe('NXDOMAIN');
  });

  it('a client that asks much and reads nothing gets no more answers than the system can hold', LONG, async () => {
    const { host, port } = await start(300);
    const client = connect(port, host).pause();
    const questions = 3000;
    client.write(Buffer.concat(new Array(questions).fill(framed('web.service.hearsay'))));
    await firstAnswer;
    // Another client is served, so the server has finished with what had arrived.
    const other = connect(port, host);
    other.end(framed('db.service.hearsay'));
    expect(await other.toArray()).toHaveLength(1);
    expect(answers).toBeLessThan(questions / 2);
    client.destroy();
  });

  it('only a complete question keeps a connection open', async () => {
    const { host, port } = await start();
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const [asking, trickling] = [connect(port, host), connect(port, host)];
    const askOver = async (client: typeof asking) => {
      client.write(framed('web.service.hearsay'));
      await once(client, 'data');
    };
    const closed = once(
      trickling.on('error', () => {}),
      'close',
    );
    await askOver(trickling);
    for (const byte of framed('web.service.hearsay').subarray(0, 2)) {
      await new Promise((resolve) => trickling.write(Uint8Array.of(byte), resolve));
      await askOver(asking);
      vi.advanceTimersByTime(0.6 * DNS_LIMITS.idleMs);
    }
    await closed.catch(() => {});
    await askOver(asking);
    expect(answers).toBe(4);
  });

  it('a message over TCP that is longer than any question ends the connection', async () => {
    const { host, port } = await start();
    const client = connect(port, host);
    client.write(Buffer.from([0xff, 0xff, 0]));
    expect(await client.toArray()).toEqual([]);
  });
});
