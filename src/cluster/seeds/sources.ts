// The files in this folder load Node's built-in modules at first use instead of importing them. These files are part of
// the library's bundles, so an import would load those modules in every program.

import { formatAddress, formatIp } from '../../core/util/address.ts';
import { parseList } from '../../core/util/parse.ts';
import { parseHostPort, resolveHost } from '../input/resolve.ts';
import { kubernetesMembers } from './kubernetes.ts';
import { shownSeed, splitSource } from './prefixes.ts';
import { runScript } from './run-script.ts';
import { resolveSrv } from './srv.ts';

/** A source of member addresses, which is queried anew each time. It rejects with a human-readable Error. */
export interface Source {
  /** The source as logs show it. */
  readonly text: string;
  /** Returns the current addresses. An address may lack a port, and is then tried like any seed without a port. */
  find(signal?: AbortSignal): Promise<string[]>;
}

const COMMAND_MS = 10_000;
/** Maximum size of a command's output, which is enough for one line for each of about 10,000 members. */
const COMMAND_OUTPUT_BYTES = 1024 * 1024;

/**
 * Parses a seed source: `dns+host:port`, `dnssrv+_gossip._tcp.name`, `exec=command`, `k8s=namespace/service`. Returns
 * undefined when the text is a plain address or host name, which the cluster looks up itself.
 */
export function parseSource(text: string): Source | undefined {
  const source = splitSource(text);
  return source && { text: shownSeed(text), find: (signal) => (FINDERS[source.prefix] as Finder)(source.rest, signal) };
}

type Finder = (rest: string, signal: AbortSignal | undefined) => Promise<string[]>;

const FINDERS: Readonly<Record<string, Finder>> = {
  'dns+': (place) => addressesOf([place]),
  'dnssrv+': async (name, signal) => {
    const targets = await resolveSrv(name, signal);
    return addressesOf(targets.map((target) => `${target.name}:${target.port}`));
  },
  'exec=': async (command, signal) => {
    const { problem, stdout, stderr } = await runScript(command, {
      timeoutMs: COMMAND_MS,
      outputBytes: COMMAND_OUTPUT_BYTES,
      ...(signal && { signal }),
    });
    if (problem !== undefined) throw new Error(`${problem}${stderr === '' ? '' : `: ${stderr.trim()}`}`);
    return addressesOf(parseList(stdout.replace(/[\s"']/g, ',')));
  },
  'k8s=': (text, signal) => kubernetesMembers(text, process.env, undefined, signal),
};

/**
 * Resolves hosts, with or without a port, to all their addresses. A host that is unusable or has just disappeared is
 * skipped.
 */
async function addressesOf(places: readonly string[]): Promise<string[]> {
  const found = places.map(async (place) => {
    const { host, port } = parseHostPort(place, 0, 'address of a member');
    const ips = await resolveHost(host, 'address of a member');
    return ips.map((ip) => (port === 0 ? formatIp(ip) : formatAddress({ ip, port })));
  });
  const addresses = (await Promise.allSettled(found)).flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
  return addresses.length > 0 ? addresses : (await Promise.all(found)).flat();
}
