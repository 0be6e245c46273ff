import { networkInterfaces } from 'node:os';
import { type Address, formatIp, isLoopback, parseIp, sameEndpoint, sameHost } from '../../core/util/address.ts';
import { HearsayError } from '../../core/util/errors.ts';
import type { RuntimeSettings } from '../options.ts';
import { isSource } from '../seeds/prefixes.ts';
import { isWildcard } from './checks.ts';
import { invalidValue } from './describe.ts';
import {
  ANY_HOST,
  DEFAULT_PORT,
  type HostPort,
  isLinkLocal,
  LOCAL_PORTS,
  parseHostPort,
  resolveHost,
} from './resolve.ts';

// Chooses a node's bind address, advertised address and name, when the program does not.

/**
 * Returns the addresses that this node tries to bind, in order. Without `bind`, it tries the ports from 7946 upwards.
 * So a second process on a machine needs no settings, and usually gets the same port after a restart.
 *
 * `host` is used where `bind` names none.
 */
export function bindCandidates(bind: HostPort | undefined, host: string): readonly HostPort[] {
  if (bind) return [bind.host === ANY_HOST ? { ...bind, host } : bind];
  return [...LOCAL_PORTS, 0].map((port) => ({ host, port }));
}

/**
 * True when all seeds are on 127.0.0.1. Usually such a cluster is only on this machine: it works without a
 * network, and cannot be reached from outside.
 */
export function hasLocalSeeds({ advertise, seeds }: Pick<RuntimeSettings, 'advertise' | 'seeds'>): boolean {
  return !advertise && seeds.length > 0 && seeds.every(isLocalSeed);
}

function isLocalSeed(seed: string): boolean {
  if (isSource(seed)) return false;
  const { host } = parseHostPort(seed, DEFAULT_PORT, 'seeds');
  return host === 'localhost' || host.startsWith('127.');
}

/**
 * Adds the name of this node to the settings. If the program gave none, it is the host name, with the port
 * when that is not 7946. So two processes of one host have different names, and a restarted process usually
 * gets its old name.
 */
export function withName(settings: RuntimeSettings, self: Address): RuntimeSettings {
  if (settings.naming === 'given') return settings;
  const address = settings.naming === 'address' ? `-${formatIp(self.ip)}` : '';
  return { ...settings, name: `${settings.name}${address}${portSuffix(self.port)}` };
}

/** The end of a default name. */
export function portSuffix(port: number): string {
  return port === DEFAULT_PORT ? '' : `-${port}`;
}

/**
 * Replaces a host name in `advertise` by one of its addresses. The criteria, in order of priority: the address has the
 * same family as `bind`, it is not a loopback address, and it belongs to this machine. Rejects with ERR_RESOLVE_FAILED.
 */
export async function withAdvertisedIp(settings: RuntimeSettings): Promise<RuntimeSettings> {
  const { advertise, bind } = settings;
  if (!advertise || parseIp(advertise.host)) return settings;
  const length = parseIp(bind?.host ?? '')?.length ?? 4;
  const rank = (ip: Uint8Array): number =>
    (ip.length === length ? 0 : 4) + (isLoopback(ip) ? 2 : 0) + (isOwnIp(ip) ? 0 : 1);
  const ips = (await resolveHost(advertise.host, 'advertise')).filter((ip) => !isWildcard(ip));
  const [best] = ips.sort((a, b) => rank(a) - rank(b));
  if (best) return { ...settings, advertise: { ...advertise, host: formatIp(best) } };
  throw new HearsayError('ERR_RESOLVE_FAILED', `advertise: ${JSON.stringify(advertise.host)} has no usable address`);
}

/**
 * Returns the address that this node advertises: the option `advertise` if it is set, and otherwise the bound address.
 * A wildcard IP is replaced by `routed`, this machine's source IP for packets to the seeds, or else by a guess.
 */
export function advertisedAddress(advertise: HostPort | undefined, bound: Address, routed?: Uint8Array): Address {
  if (!advertise) return { ip: isWildcard(bound.ip) ? (routed ?? guessedIp(bound.ip)) : bound.ip, port: bound.port };
  const ip = parseIp(advertise.host);
  if (!ip) throw new HearsayError('ERR_CONFIG_INVALID', invalidValue('advertise', advertise.host, 'an IP address'));
  return { ip, port: advertise.port === 0 ? bound.port : advertise.port };
}

/**
 * Matches the names of bridges and tunnels for the containers and virtual machines of this host. Their addresses are
 * useless to advertise, because other hosts use the same ones.
 */
const VIRTUAL_INTERFACE = /^(docker|br-[0-9a-f]{12}$|virbr|veth|cni|podman|lx[cd]br|flannel|cali|kube-|vboxnet|vmnet)/;

/**
 * The addresses of this machine that others may reach. Addresses of virtual interfaces for containers and VMs count
 * only when there are no others.
 */
function outerAddresses(): NetworkInterface[] {
  const usable = interfaces().flatMap(([name, entries]) =>
    entries.filter(({ internal, address }) => !internal && !isLinkLocal(address)).map((entry) => ({ name, entry })),
  );
  const outer = usable.filter(({ name }) => !VIRTUAL_INTERFACE.test(name));
  return (outer.length > 0 ? outer : usable).map(({ entry }) => entry);
}

/**
 * Omits the IPv4 address that EKS gives to an IPv6 pod, if there is another address. It is in 169.254.172.0/22, and only
 * the pod's own host reaches it. A link-local network, on which a cluster can run, has the mask of 169.254.0.0/16.
 */
function withoutHostLocal(entries: readonly NetworkInterface[]): readonly NetworkInterface[] {
  const rest = entries.filter(
    ({ address, netmask }) => !/^169\.254\.17[2-5]\./.test(address) || netmask === '255.255.0.0',
  );
  return rest.length > 0 ? rest : entries;
}

/** The machine's first IPv6 address, if all its IPv4 addresses are link-local. */
export function soleRoutedV6(): string | undefined {
  const routed = outerAddresses().filter(({ address }) => !address.startsWith('169.254.'));
  return routed.every(({ family }) => family === 'IPv6') ? routed[0]?.address : undefined;
}

/** True when this machine has addresses that other machines may reach, and none of them is IPv4. */
export function hasOnlyV6(): boolean {
  const all = withoutHostLocal(outerAddresses());
  return all.length > 0 && all.every(({ family }) => family === 'IPv6');
}

/** The machine's first private IPv4 address, else its first one, else loopback. */
function guessedIp(boundIp: Uint8Array): Uint8Array {
  const wanted = withoutHostLocal(outerAddresses().filter(({ family }) => boundIp.length === 16 || family === 'IPv4'));
  const best = wanted.find((entry) => isPrivateV4(entry.address)) ?? wanted[0];
  const ip = best && parseIp(best.address);
  return ip ?? (boundIp.length === 4 ? Uint8Array.of(127, 0, 0, 1) : (parseIp('::1') as Uint8Array));
}

/** True when `address` is that of this node, which listens on `bound` and advertises `advertised`. */
export function isSelf(address: Address, bound: Address, advertised: Address): boolean {
  if (sameEndpoint(address, advertised) || sameEndpoint(address, bound)) return true;
  return address.port === bound.port && isWildcard(bound.ip) && isOwnIp(address.ip);
}

/** True for loopback and for the addresses of this machine's interfaces. */
export function isOwnIp(ip: Uint8Array): boolean {
  return isLoopback(ip) || ownAddresses().some((entry) => sameHost(parseIp(entry.address) ?? ip.subarray(0, 0), ip));
}

function ownAddresses(): NetworkInterface[] {
  return interfaces().flatMap(([, entries]) => entries);
}

/** The addresses of each interface. Empty where a sandbox hides them, as systemd does without AF_NETLINK. */
export function interfaces(): [name: string, entries: NetworkInterface[]][] {
  try {
    return Object.entries(networkInterfaces()).map(([name, entries = []]) => [name, entries]);
  } catch {
    return [];
  }
}

type NetworkInterface = NonNullable<ReturnType<typeof networkInterfaces>[string]>[number];

function isPrivateV4(text: string): boolean {
  return /^(10\.|192\.168\.|172\.(1[6-9]|2\d|3[01])\.|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7])\.)/.test(text);
}
