// dig, dnsmasq, unbound and Node's resolver find services through the DNS server of an agent. The settings
// of dnsmasq and unbound are those of docs/dns.md.
import { Resolver } from 'node:dns/promises';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { freePort, runChild, startChild, stopChild } from '../helpers/children.ts';
import { Cleanup, until } from '../helpers/harness.ts';
import { register, type ServingAgent, startAgents } from './agents-with-services.ts';
import { Transcript } from './transcript.ts';

/** Set by scripts/interop/main.mjs: paths of the programs. */
const [DIG = '', DNSMASQ = '', UNBOUND = ''] = (process.env['INTEROP_DNS'] ?? '').split(':');
const page = readFileSync(new URL('../../../docs/dns.md', import.meta.url), 'utf8');

const cleanup = new Cleanup();
const folder = mkdtempSync(join(tmpdir(), 'hearsay-dns-'));
let agents: ServingAgent[] = [];
/** Ports where the same questions are answered: by the agent, and by those that pass them on to it. */
const ports = { agent: 0, dnsmasq: 0, unbound: 0 };
const transcript = new Transcript();

beforeAll(async () => {
  for (const name of Object.keys(ports) as (keyof typeof ports)[]) ports[name] = await freePort();
  transcript.usualPort(8600, ports.agent);
  transcript.usualPort(5301, ports.dnsmasq);
  transcript.usualPort(5302, ports.unbound);
  agents = await startAgents(cleanup, ['web-1', 'web-2'], '--dns', `${ports.agent}`, '--consul-compat');
  for (const [i, agent] of agents.entries()) {
    for (let port = 8001; port <= 8040; port++)
      await register(agent, {
        Name: 'web',
        ID: `${port}`,
        Port: port,
        Tags: [`v${i + 1}`],
        Address: `127.0.0.${i + 1}`,
      });
    await register(agent, { Name: 'cache', Port: 6379 + i });
  }
  start(
    DNSMASQ,
    '--keep-in-foreground',
    '--no-resolv',
    '--no-hosts',
    '--pid-file=',
    '--user=root',
    '--bind-interfaces',
    '--listen-address=127.0.0.1',
    `--port=${ports.dnsmasq}`,
    `--conf-file=${settingsOf('dnsmasq.d')}`,
  );
  const server = [
    'server:',
    `  interface: 127.0.0.1@${ports.unbound}`,
    '  use-syslog: no',
    '  chroot: ""',
    '  username: ""',
    '  pidfile: ""',
    `  directory: "${folder}"`,
    `include: "${settingsOf('unbound.conf.d')}"`,
  ];
  writeFileSync(join(folder, 'unbound.conf'), server.join('\n'));
  start(UNBOUND, '-d', '-c', join(folder, 'unbound.conf'));
  for (const port of Object.values(ports))
    await until(`port ${port} answers`, 20_000, async () =>
      (await dig(port, 'web.service.hearsay')).includes('NOERROR'),
    );
});

afterAll(async () => {
  transcript.write('dns');
  await cleanup.run();
  rmSync(folder, { recursive: true });
});

function start(program: string, ...args: string[]): void {
  const child = startChild(program, args, () => {});
  cleanup.add(() => stopChild(child));
}

/** A file with the settings that docs/dns.md gives for a file in this folder. */
function settingsOf(place: string): string {
  const [, text = ''] = new RegExp(`\`\`\`\\w+\\n(# \\S*${place}\\S*\\n.*?)\`\`\``, 's').exec(page) ?? [];
  const file = join(folder, `${place}.conf`);
  writeFileSync(file, text.replaceAll('8600', `${ports.agent}`).replace('10.0.0.0/8', '127.0.0.0/8'));
  return file;
}

async function dig(port: number, ...question: string[]): Promise<string> {
  return (await runChild(DIG, ['@127.0.0.1', '-p', `${port}`, '+tries=1', '+time=5', ...question], 10_000)).stdout;
}

test('dig finds addresses, ports, tags, members and names of addresses', async () => {
  const short = async (...question: string[]) =>
    (await dig(ports.agent, '+short', ...question)).trim().split('\n').sort();
  expect(await short('web.service.hearsay')).toEqual(['127.0.0.1', '127.0.0.2']);
  expect(await short('v2.web.service.consul')).toEqual(['127.0.0.2']);
  expect(await short('web-2.node.hearsay')).toEqual(['127.0.0.1']);
  expect(await short('-x', '127.0.0.1')).toEqual(['web-1.node.dc1.consul.', 'web-2.node.dc1.consul.']);
  const ports_ = await short('_web._v1.service.hearsay', 'SRV');
  expect(ports_).toHaveLength(40);
  expect(ports_[0]).toBe('1 1 8001 web-1.node.hearsay.');
  await transcript.play(
    'dig',
    'dig @127.0.0.1 -p 8600 +noall +answer +additional cache.service.hearsay SRV',
    'dig @127.0.0.1 -p 8600 +short v2.web.service.consul',
    'dig @127.0.0.1 -p 8600 +short -x 127.0.0.1',
  );
});

test('dig is told that an answer over UDP is not whole, and gets all instances over TCP', async () => {
  const question = ['web.service.hearsay', 'SRV'];
  const cut = await dig(ports.agent, '+ignore', '+noedns', ...question);
  expect(cut).toMatch(/;; flags: qr aa tc rd;.* ANSWER: \d,|;; flags: qr aa tc rd;.* ANSWER: 1\d,/);
  for (const way of ['+notcp', '+tcp', '+noedns', '+bufsize=4096'])
    expect(await dig(ports.agent, way, ...question), way).toMatch(/;; flags: qr aa rd;.* ANSWER: 80,/);
});

test.each(['dnsmasq', 'unbound'] as const)('%s passes questions on with the settings of docs/dns.md', async (name) => {
  const port = ports[name];
  expect(await dig(port, 'web.service.hearsay')).toMatch(/status: NOERROR.* ANSWER: 2,/s);
  expect(await dig(port, 'web.service.hearsay', 'SRV')).toMatch(/status: NOERROR.* ANSWER: 80,/s);
  expect(await dig(port, 'web.service.hearsay', 'AAAA')).toMatch(/status: NOERROR.* ANSWER: 0,/s);
  expect(await dig(port, 'web.service.dc1.hearsay')).toMatch(/status: NOERROR.* ANSWER: 2,/s);
  expect(await dig(port, 'db.service.hearsay')).toMatch(/status: NXDOMAIN/);
  const usual = { dnsmasq: 5301, unbound: 5302 }[name];
  const version = { dnsmasq: 'dnsmasq --version | head -n 1', unbound: 'unbound -V | head -n 1' }[name];
  await transcript.play(name, version, `dig @127.0.0.1 -p ${usual} +short cache.service.hearsay SRV`);
});

test("Node's resolver finds the ports of a service, also through dnsmasq and unbound", async () => {
  for (const port of Object.values(ports)) {
    const resolver = new Resolver();
    resolver.setServers([`127.0.0.1:${port}`]);
    expect(await resolver.resolveSrv('web.service.hearsay')).toHaveLength(80);
    await expect(resolver.resolve4('db.service.hearsay')).rejects.toMatchObject({ code: 'ENOTFOUND' });
  }
  const program = "dns.setServers(['127.0.0.1:8600']); dns.resolveSrv('cache.service.hearsay', console.log)";
  await transcript.play("Node's resolver", `node -e "${program}"`);
});

test('instances of a crashed agent disappear from all answers', async () => {
  await agents[1]?.process.stop('SIGKILL');
  const isGone = async (port: number) => !(await dig(port, '+short', 'web.service.hearsay')).includes('127.0.0.2');
  await until('nobody names the crashed one', 15_000, async () =>
    (await Promise.all(Object.values(ports).map(isGone))).every(Boolean),
  );
});
