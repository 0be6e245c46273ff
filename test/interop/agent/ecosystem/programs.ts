// Starts Consul, Traefik, HAProxy and Nomad. scripts/interop/main.mjs runs these tests in a network namespace that
// has only loopback, so the programs take their usual ports and can reach nothing else.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Output, runChild, startChild, stopChild } from '../../helpers/children.ts';
import { EventLog } from '../../helpers/event-log.ts';
import { type Cleanup, until } from '../../helpers/harness.ts';
import { AgentProcess } from '../agent-process.ts';

/** Set by scripts/interop/main.mjs: the folder of the programs from conda-forge, and that of HAProxy's package. */
const { INTEROP_HASHICORP: BIN = '', INTEROP_HAPROXY: HAPROXY = '' } = process.env;
export const WITHIN_MS = 60_000;
/** Where the real Consul and our agent serve HTTP at 8500 and DNS at 8600. */
export const [CONSUL, OURS] = ['127.0.0.1', '127.0.0.2'];

if (Object.keys(networkInterfaces()).join() !== 'lo')
  throw new Error('these tests need a network namespace of their own: run `make interop ARGS=ecosystem`');

type Name = 'consul' | 'traefik' | 'nomad' | 'haproxy';

/** Arguments for env(1). The variable turns off the update check of HashiCorp's programs. */
function commandOf(name: Name, environment: readonly string[]): string[] {
  const libraries = `LD_LIBRARY_PATH=${HAPROXY}/usr/lib:${HAPROXY}/usr/lib/${process.arch === 'x64' ? 'x86_64' : 'aarch64'}-linux-gnu`;
  if (name === 'haproxy') return [libraries, join(HAPROXY, 'usr/sbin/haproxy')];
  // As root, Nomad would manage the cgroups of the machine.
  const asUser = name === 'nomad' ? ['unshare', '--map-user=1000', '--map-group=1000'] : [];
  return ['CHECKPOINT_DISABLE=1', ...environment, ...asUser, join(BIN, name)];
}

export function run(name: Name, args: readonly string[], environment: readonly string[] = []): Promise<Output> {
  return runChild('env', [...commandOf(name, environment), ...args], WITHIN_MS);
}

/** Starts a server, which ends after the test. Returns its output. */
export function start(cleanup: Cleanup, name: Name, args: readonly string[]) {
  const log = new EventLog<string>(name);
  const child = startChild('env', [...commandOf(name, []), ...args], (line) => log.push(line));
  cleanup.add(() => stopChild(child));
  return { log, child };
}

/** A folder with these files. It ends with the namespace. */
export function folderWith(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-ecosystem-'));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

/** `consul agent -dev`. Resolves when it has a leader and is in its own catalog. */
export async function startConsul(cleanup: Cleanup, node = 'one') {
  const quiet = ['-hcl', 'disable_update_check = true', '-hcl', 'disable_anonymous_signature = true'];
  const consul = start(cleanup, 'consul', [
    'agent',
    '-dev',
    '-node',
    node,
    '-bind',
    CONSUL,
    '-client',
    CONSUL,
    ...quiet,
  ]);
  await consul.log.wait('first sync', (line) => line.includes('Synced node info'), WITHIN_MS);
  await until('Consul lists itself', WITHIN_MS, async () =>
    (await textOf(CONSUL, 'health/service/consul')).includes(node),
  );
  return consul;
}

/**
 * A Nomad server, with or without a client that runs processes. It checks for no updates, and looks for no
 * cloud and no container engine.
 */
export async function startNomad(cleanup: Cleanup, hasClient: boolean) {
  const settings = `disable_update_check = true
disable_anonymous_signature = true
bind_addr = "127.0.0.1"
advertise {
  http = "127.0.0.1"
  rpc  = "127.0.0.1"
  serf = "127.0.0.1"
}
server {
  enabled          = true
  bootstrap_expect = 1
}
client {
  enabled           = ${hasClient}
  servers           = ["127.0.0.1"]
  network_interface = "lo"
  cpu_total_compute = 2000
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"
    "driver.allowlist"     = "raw_exec"
  }
}
plugin "raw_exec" {
  config {
    enabled = true
  }
}
consul {
  address          = "${OURS}:8500"
  server_auto_join = false
  client_auto_join = false
}`;
  const folder = folderWith({ 'nomad.hcl': settings });
  const nomad = start(cleanup, 'nomad', [
    'agent',
    '-config',
    join(folder, 'nomad.hcl'),
    '-data-dir',
    join(folder, 'data'),
  ]);
  await nomad.log.wait('leader', (line) => line.includes('cluster leadership acquired'), WITHIN_MS);
  return nomad;
}

/** An agent named like that Consul, with the same address for its member. */
export async function startOurs(cleanup: Cleanup, ...args: readonly string[]): Promise<AgentProcess> {
  const places = ['--bind', '127.0.0.1:7946', '--http', `${OURS}:7380`, '--dns', `${OURS}:8600`];
  const agent = await AgentProcess.start('one', '--alone', '--consul-compat', ...places, ...args);
  cleanup.add(() => agent.stop());
  return agent;
}

export async function textOf(host: string, path: string): Promise<string> {
  return (await fetch(`http://${host}:8500/v1/${path}`)).text();
}

export async function put(host: string, path: string, body: object | string = ''): Promise<void> {
  const text = typeof body === 'string' ? body : JSON.stringify(body);
  const answer = await fetch(`http://${host}:8500/v1/${path}`, { method: 'PUT', body: text });
  if (!answer.ok) throw new Error(`PUT ${path}: ${answer.status} ${await answer.text()}`);
}

/** Sends one question over UDP. */
export async function askDns(host: string, question: Buffer): Promise<Buffer> {
  const socket = createSocket('udp4');
  try {
    socket.send(question, 8600, host);
    return (await once(socket, 'message', { signal: AbortSignal.timeout(5000) }))[0];
  } finally {
    socket.close();
  }
}
