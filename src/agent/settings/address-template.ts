import { readFileSync } from 'node:fs';
import { BlockList } from 'node:net';
import { networkInterfaces } from 'node:os';
import { Refusal } from './kinds.ts';

// The usual part of go-sockaddr, the template language of the addresses in Consul's files.

/** An address of a network interface that is up. */
export interface InterfaceAddress {
  readonly name: string;
  readonly address: string;
  readonly prefixLength: number;
  /** Its interface has the default route. */
  readonly isDefault: boolean;
}

type Addresses = readonly InterfaceAddress[];
type Test = (one: InterfaceAddress) => boolean;

const isLoopback = within('127.0.0.0/8|::1/128');
const isLinkLocal = within('169.254.0.0/16|fe80::/10');
/** RFC 6890 lists these ranges, and says which of them routers forward. */
const isReserved = within('192.0.2.0/24|198.51.100.0/24|203.0.113.0/24|240.0.0.0/4|2001:db8::/32');
const isPrivate = within('10.0.0.0/8|100.64.0.0/10|172.16.0.0/12|192.168.0.0/16|198.18.0.0/15|fc00::/7');
const isForwardable: Test = (one) => !isLoopback(one) && !isLinkLocal(one) && !isReserved(one);
const isV6: Test = ({ address }) => address.includes(':');

const FLAGS: Record<string, Test> = {
  up: () => true,
  loopback: isLoopback,
  forwardable: isForwardable,
  'link-local unicast': isLinkLocal,
};
const TYPES: Record<string, Test> = { ip: () => true, ipv4: (one) => !isV6(one), ipv6: isV6 };
const RFCS: Record<string, Test> = {
  1918: within('10.0.0.0/8|172.16.0.0/12|192.168.0.0/16'),
  6598: within('100.64.0.0/10'),
  6890: (one) => isPrivate(one) || !isForwardable(one),
};
const SELECTORS: Record<string, (value: string) => Test> = {
  name: (pattern) => (one) => regExpOf(pattern).test(one.name),
  address: (pattern) => (one) => regExpOf(pattern).test(`${one.address}/${one.prefixLength}`),
  network: within,
  type: (types) => (one) => lookUpAll(TYPES, types).some((test) => test(one)),
  rfc: (numbers) => (one) => lookUpAll(RFCS, numbers).some((test) => test(one)),
  flags: (flags) => (one) => lookUpAll(FLAGS, flags).every((test) => test(one)),
};
const SORT_KEYS: Record<string, (one: InterfaceAddress) => number | string> = {
  default: (one) => Number(!one.isDefault),
  private: (one) => Number(!isPrivate(one)),
  type: (one) => Number(isV6(one)),
  size: (one) => one.prefixLength,
  name: (one) => one.name,
};

const privateOf = (all: Addresses): Addresses => sorted(all.filter(isPrivate), 'default,type,size');
const publicOf = (all: Addresses): Addresses =>
  sorted(
    all.filter((one) => isForwardable(one) && !isPrivate(one)),
    'default,type,size',
  );
const selector = (name: string, value: string): Test =>
  lookUp(SELECTORS, name.toLowerCase().replace(/^flag$/, 'flags'))(value);

/** Each takes the result of the step before it; the first takes all addresses. */
const FUNCTIONS: Record<string, (all: Addresses, ...args: string[]) => Addresses | string> = {
  GetPrivateIP: (all) => first(privateOf(all)),
  GetPublicIP: (all) => first(publicOf(all)),
  GetInterfaceIP: (all, name) => first(sorted(all.filter(selector('name', name)).filter(isForwardable), 'type,size')),
  GetAllInterfaces: (all) => all,
  GetDefaultInterfaces: (all) => all.filter(({ isDefault }) => isDefault),
  GetPrivateInterfaces: privateOf,
  GetPublicInterfaces: publicOf,
  include: (all, name, value) => all.filter(selector(name, value)),
  exclude: (all, name, value) => all.filter((one) => !selector(name, value)(one)),
  sort: sorted,
  limit: (all, count) => all.slice(0, Number(count)),
  attr: (all, name) => lookUp({ address: first }, name)(all),
};

/** Replaces each `{{ ... }}` with the address that it selects. Throws a Refusal. */
export function expandAddresses(text: string, addresses: () => Addresses = ownAddresses): string {
  return text.replace(/\{\{-?([^{]*?)-?\}\}/g, (_, pipeline: string) => {
    const steps: string[][] = [[]];
    for (const [word, quoted, raw] of pipeline.matchAll(/"((?:\\.|[^"\\])*)"|`([^`]*)`|\||[^\s|]+/g)) {
      if (word === '|') steps.push([]);
      else steps.at(-1)?.push(quoted?.replace(/\\(.)/g, '$1') ?? raw ?? word);
    }
    let result: Addresses | string = addresses();
    for (const [name = '', ...args] of steps) {
      if (typeof result === 'string') throw refusal(`${name} cannot follow a single address`);
      const step = lookUp(FUNCTIONS, name);
      if (args.length < step.length - 1) throw refusal(`an argument is missing after ${name}`);
      result = step(result, ...args);
    }
    if (typeof result !== 'string') throw refusal('it gives a list; end it with | attr "address"');
    return result;
  });
}

function ownAddresses(): Addresses {
  const routed = defaultInterface();
  return Object.entries(networkInterfaces()).flatMap(([name, all = []]) =>
    all.map(({ address, cidr }) => ({
      name,
      address,
      prefixLength: Number(cidr?.split('/')[1]),
      isDefault: name === routed,
    })),
  );
}

/** undefined on systems other than Linux. */
function defaultInterface(): string | undefined {
  try {
    return /^(\S+)\t00000000\t(?:\S+\t){5}00000000\t/m.exec(readFileSync('/proc/net/route', 'latin1'))?.[1];
  } catch {
    return undefined;
  }
}

function first([one]: Addresses): string {
  if (one === undefined) throw refusal('no address of this machine matches');
  return one.address;
}

/** `keys` is a list such as `default,-size`. */
function sorted(all: Addresses, keys: string): Addresses {
  return keys.split(/\s*,\s*/).reduceRight(
    (result, key) => {
      const [rank, sign] = [lookUp(SORT_KEYS, key.replace(/^[+-]/, '')), key.startsWith('-') ? -1 : 1];
      return result.sort((a, b) => sign * (Number(rank(a) > rank(b)) - Number(rank(a) < rank(b))));
    },
    [...all],
  );
}

function within(networks: string): Test {
  const ranges = new BlockList();
  const familyOf = (address: string) => (address.includes(':') ? 'ipv6' : 'ipv4');
  for (const network of networks.split('|')) {
    const [address = '', prefixLength] = network.split('/');
    try {
      ranges.addSubnet(address, Number(prefixLength), familyOf(address));
    } catch {
      throw refusal(`expected a network such as "10.0.0.0/8", got ${JSON.stringify(network)}`);
    }
  }
  return ({ address }) => ranges.check(address, familyOf(address));
}

function regExpOf(pattern: string): RegExp {
  try {
    return new RegExp(pattern);
  } catch (error) {
    throw refusal((error as Error).message);
  }
}

function lookUp<T>(table: Readonly<Record<string, T>>, name: string): T {
  if (Object.hasOwn(table, name)) return table[name] as T;
  throw refusal(`${JSON.stringify(name)} is not supported; use ${Object.keys(table).join(', ')}, or a plain address`);
}

function lookUpAll(table: Readonly<Record<string, Test>>, names: string): Test[] {
  return names
    .toLowerCase()
    .split('|')
    .map((name) => lookUp(table, name));
}

function refusal(why: string): Refusal {
  return new Refusal(`address template: ${why}`);
}
