import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import dns from 'node:dns/promises';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { createServer } from 'node:https';
import { join } from 'node:path';
import tls from 'node:tls';
import { decode, encode } from 'dns-packet';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { AgentLogbook } from '../../src/agent/log.ts';
import { MemberFinder } from '../../src/agent/seeds/member-finder.ts';
import { kubernetesMembers } from '../../src/cluster/seeds/kubernetes.ts';
import { parseSource, type Source } from '../../src/cluster/seeds/sources.ts';
import { resolveSrv } from '../../src/cluster/seeds/srv.ts';
import { startNode, untilMembers } from '../helpers/clusters.ts';
import { readText } from '../helpers/files.ts';
import { suiteFolder, testFolder } from '../helpers/folders.ts';
import { LONG } from '../helpers/long.ts';
import { listening } from '../helpers/servers.ts';

const folder = suiteFolder();

const find = (text: string): Promise<string[]> => (parseSource(text) as Source).find();

describe('a way to find members', () => {
  test('is none when it is an address or a host name: the cluster looks those up itself', () => {
    expect(['10.0.0.1', 'host:7946', '[::1]:7946', 'web-1'].map(parseSource)).toEqual(Array(4).fill(undefined));
  });

  test('that says nothing about where to look is refused with an example', () => {
    expect(() => parseSource('dnssrv+')).toThrow('expected for example dnssrv+_gossip._tcp.example.com');
  });

  test('by DNS gives all addresses of a host, with the port', async () => {
    expect(await find('dns+localhost:1234')).toContain('127.0.0.1:1234');
    expect(await find('dns+127.0.0.1')).toEqual(['127.0.0.1']);
    await expect(find('dns+nobody.invalid')).rejects.toThrow('"nobody.invalid" could not be resolved');
  });

  test('by SRV records gives the addresses and ports that they name, also in a search domain', async () => {
    const server = createSocket('udp4');
    const asked: string[] = [];
    server.on('message', (query, { port }) => {
      const { id, questions } = decode(query);
      asked.push(questions[0].name);
      const noName = encode({ type: 'response', id, flags: 3, questions });
      server.send(questions[0].name.endsWith('.test') ? answerWithSrv(query, 'localhost', 4567) : noName, port);
    });
    server.bind(0, '127.0.0.1');
    await once(server, 'listening');
    const before = dns.getServers();
    dns.setServers([`127.0.0.1:${server.address().port}`]);
    try {
      expect(await find('dnssrv+_gossip._tcp.example.test')).toContain('127.0.0.1:4567');
      asked.length = 0;
      const resolvConf = 'search shop.svc.cluster.example cluster.test\noptions ndots:5\n';
      expect(await resolveSrv('_gossip._tcp.web.shop.svc', undefined, resolvConf)).toMatchObject([{ port: 4567 }]);
      expect(asked).toEqual(
        ['shop.svc.cluster.example', 'cluster.test'].map((end) => `_gossip._tcp.web.shop.svc.${end}`),
      );
    } finally {
      dns.setServers(before);
      server.close();
    }
  });

  test('by a command takes the addresses that it prints', async () => {
    expect(await find('exec=echo 10.0.0.1; echo 10.0.0.2:99, ::1')).toEqual(['10.0.0.1', '10.0.0.2:99', '::1']);
    expect(await find(`exec=echo '"10.0.0.1" "fe80::1" "10.0.0.2:99"'`)).toEqual(['10.0.0.1', '10.0.0.2:99']);
    await expect(find('exec=echo no rights >&2; exit 4')).rejects.toThrow('it exited with code 4: no rights');
    await expect(find('exec=echo Error:')).rejects.toThrow('expected "host:port"');
  });
});

describe('Kubernetes', () => {
  const pem = readText('test/agent/localhost.pem');
  for (const [file, text] of [
    ['ca.crt', pem],
    ['token', 'secret\n'],
    ['namespace', 'prod'],
  ] as const) {
    writeFileSync(join(folder, file), text);
  }

  /** Asks a server in the place of Kubernetes, which answers with `status` and `body`. */
  async function ask(service: string, status: number, body: string) {
    const requests: IncomingMessage[] = [];
    const server = createServer({ key: pem, cert: pem }, (request, response) => {
      requests.push(request);
      response.writeHead(status).end(body);
    });
    onTestFinished(() => void server.close());
    const port = await listening(server);
    const env = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: String(port) };
    return { found: await kubernetesMembers(service, env, folder), request: requests[0] };
  }

  test('lists the pods of a service, also those that are not ready, without those that end', async () => {
    const endpoint = (address: string, conditions: object) => ({ addresses: [address], conditions });
    const slices = {
      items: [
        {
          ports: [
            { name: 'http', port: 80 },
            { name: 'gossip-udp', port: 7000 },
          ],
          endpoints: [
            endpoint('10.1.0.1', { ready: true }),
            endpoint('10.1.0.2', { ready: false }),
            endpoint('10.1.0.3', { ready: false, terminating: true }),
          ],
        },
        { ports: null, endpoints: [endpoint('fd00::1', {})] },
        { ports: [{ name: 'serf', port: 8301 }], endpoints: [endpoint('10.2.0.1', {})] },
        { endpoints: null },
      ],
    };
    const { found, request } = await ask('web', 200, JSON.stringify(slices));
    expect(found).toEqual(['10.1.0.1:7000', '10.1.0.2:7000', '[fd00::1]:7946', '10.2.0.1:8301']);
    expect(request?.headers.authorization).toBe('Bearer secret');
    expect(request?.url).toBe(
      '/apis/discovery.k8s.io/v1/namespaces/prod/endpointslices?labelSelector=kubernetes.io%2Fservice-name%3Dweb',
    );
    expect((await ask('test/web', 200, '{}')).request?.url).toContain('/namespaces/test/');
  });

  test('that refuses names the right that is missing', async () => {
    await expect(ask('web', 403, 'forbidden')).rejects.toThrow(
      'give the service account a Role that lists endpointslices',
    );
    await expect(ask('web', 200, '<html>')).rejects.toThrow('did not answer with JSON');
  });

  /** Asks a server at `host`, whose certificate for `ip` comes from an intermediate CA. The pod trusts `trusted`. */
  async function askSigned(host: string, ip: string, trusted: string) {
    const cwd = testFolder();
    const issue = (name: string, more: string) => {
      const key = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key`;
      const args = `req -x509 ${key} -out ${name}.crt -subj /CN=${name} ${more}`.trim().split(' ');
      execFileSync('openssl', args, { cwd, stdio: 'ignore' });
    };
    issue('root', '');
    issue('other', '');
    issue('middle', '-CA root.crt -CAkey root.key');
    issue('api', `-CA middle.crt -CAkey middle.key -addext subjectAltName=IP:${ip}`);
    const read = (file: string) => readFileSync(join(cwd, file), 'utf8');
    writeFileSync(join(cwd, 'ca.crt'), read(`${trusted}.crt`));
    writeFileSync(join(cwd, 'token'), 'secret');
    const identity = { key: read('api.key'), cert: read('api.crt') + read('middle.crt') };
    const server = createServer(identity, (_, response) => response.end('{}'));
    onTestFinished(() => void server.close());
    const env = { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: String(await listening(server)) };
    return kubernetesMembers('prod/web', env, cwd);
  }

  test('is trusted through an intermediate CA, and not through a foreign one or at another address', LONG, async () => {
    expect(await askSigned('127.0.0.1', '127.0.0.1', 'middle')).toEqual([]);
    await expect(askSigned('127.0.0.1', '127.0.0.1', 'other')).rejects.toThrow('issuer certificate');
    await expect(askSigned('127.0.0.1', '127.0.0.2', 'middle')).rejects.toThrow('does not match');
  });

  test("is trusted at an IPv6 address that Node's own check refuses", LONG, async () => {
    vi.spyOn(tls, 'checkServerIdentity').mockReturnValue(new Error('does not match'));
    expect(await askSigned('::ffff:127.0.0.1', '::ffff:127.0.0.1', 'root')).toEqual([]);
  });

  test('is not asked outside of a pod', async () => {
    await expect(kubernetesMembers('web', {}, folder)).rejects.toThrow('this is not a pod');
  });
});

describe('an agent that looks for members', () => {
  test('joins those that it found, and says once what is wrong with a source', LONG, async () => {
    const a = await startNode('a');
    const b = await startNode('b');
    const log = new AgentLogbook('error', () => undefined);
    const sources = [`exec=echo ${a.self.address} ${b.self.address}`, 'exec=exit 1'].map(
      (text) => parseSource(text) as Source,
    );
    const finder = new MemberFinder(b, log, sources);
    await finder.start();
    finder.stop();
    await untilMembers(b, (members) => members.length === 2);
    expect(log.recent('info').map(({ msg, joined }) => [msg, joined])).toEqual([
      ['members could not be looked up', undefined],
      ['joined through members that were looked up', 1],
    ]);
  });

  test('asks at most twice in 40 s once it has joined, although a listed address is dead', async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const members = [1, 2].map((port) => ({ address: `127.0.0.1:${port}`, host: '127.0.0.1', port }));
    const cluster = { self: members[0], members: () => members, join: () => Promise.reject(new Error('refused')) };
    const find = vi.fn(async () => ['127.0.0.1:2', '127.0.0.1:3']);
    const finder = new MemberFinder(cluster, new AgentLogbook('error', () => undefined), [{ text: 'list', find }]);
    await finder.start();
    await vi.advanceTimersByTimeAsync(40_000);
    finder.stop();
    expect([1, 2]).toContain(find.mock.calls.length);
  });

  test('and finds nobody has started all the same, and goes on', LONG, async () => {
    const a = await startNode('a');
    const b = await startNode('b');
    let isOpen = false;
    const source: Source = { text: 'late', find: async () => (isOpen ? [b.self.address] : []) };
    const finder = new MemberFinder(a, new AgentLogbook('error', () => undefined), [source]);
    await finder.start();
    expect(a.members()).toHaveLength(1);
    isOpen = true;
    await untilMembers(a, (members) => members.length === 2);
    finder.stop();
  });
});

/** The DNS answer to a question, with one SRV record. */
function answerWithSrv(query: Uint8Array, target: string, port: number): Uint8Array {
  const question = query.subarray(12, query.indexOf(0, 12) + 5);
  const name = [target.length, ...Buffer.from(target), 0];
  const head = [...query.subarray(0, 2), 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0];
  const record = [0xc0, 12, 0, 33, 0, 1, 0, 0, 0, 0, 0, 6 + name.length, 0, 1, 0, 1, port >> 8, port & 255, ...name];
  return Uint8Array.from([...head, ...question, ...record]);
}
