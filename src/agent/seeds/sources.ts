import dns from 'node:dns/promises';
import { DEFAULT_PORT, parseHostPort, resolveHost } from '../../cluster/input/resolve.ts';
import { formatAddress } from '../../util/address.ts';
import { parseList } from '../../util/parse.ts';
import { runScript } from '../handlers/run-script.ts';
import { kubernetesMembers } from './kubernetes.ts';

/**
 * Where members may be found, asked anew each time: it answers their addresses. Rejects with an Error for
 * people.
 */
export interface Source {
  /** As it was written. */
  readonly text: string;
  find(): Promise<string[]>;
}

const COMMAND_MS = 10_000;
/** A line for each of some 10,000 members. */
const COMMAND_OUTPUT_BYTES = 1024 * 1024;

/**
 * Reads one way to find members: `dns+host:port`, `dnssrv+_gossip._tcp.name`, `exec=command`,
 * `k8s=namespace/service`. undefined: the text is a plain address or host name, which the cluster looks up
 * itself.
 */
export function parseSource(text: string): Source | undefined {
  const [, kind, rest = ''] = /^(dns\+|dnssrv\+|exec=|k8s=)(.*)$/s.exec(text) ?? [];
  if (kind === undefined) return undefined;
  if (rest === '') throw new Error(`"${text}" does not say where to look; expected for example ${EXAMPLES[kind]}`);
  return { text, find: () => (FINDERS[kind] as Finder)(rest) };
}

type Finder = (rest: string) => Promise<string[]>;

const EXAMPLES: Readonly<Record<string, string>> = {
  'dns+': 'dns+gossip.example.com:7946',
  'dnssrv+': 'dnssrv+_gossip._tcp.example.com',
  'exec=': 'exec=./list-addresses.sh',
  'k8s=': 'k8s=default/gossip',
};

const FINDERS: Readonly<Record<string, Finder>> = {
  'dns+': (place) => addressesOf([place]),
  'dnssrv+': async (name) => addressesOf((await dns.resolveSrv(name)).map((target) => `${target.name}:${target.port}`)),
  'exec=': async (command) => {
    const { problem, stdout, stderr } = await runScript(command, {
      timeoutMs: COMMAND_MS,
      outputBytes: COMMAND_OUTPUT_BYTES,
    });
    if (problem !== undefined) throw new Error(`${problem}${stderr === '' ? '' : `: ${stderr.trim()}`}`);
    return addressesOf(parseList(stdout.replace(/\s/g, ',')));
  },
  'k8s=': kubernetesMembers,
};

/** All addresses of hosts with or without a port. */
async function addressesOf(places: readonly string[]): Promise<string[]> {
  const found = places.map(async (place) => {
    const { host, port } = parseHostPort(place, DEFAULT_PORT, 'address of a member');
    return (await resolveHost(host, 'address of a member')).map((ip) => formatAddress({ ip, port }));
  });
  return (await Promise.all(found)).flat();
}
