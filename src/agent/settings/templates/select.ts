// The `include` and `exclude` filters of go-sockaddr's address templates. A filter names a selector, such as `flags`,
// and one or more values ("a|b"). Each selector has its own rule for combining several values.
import { BlockList, isIP } from 'node:net';
import type { Addresses, InterfaceAddress } from './interfaces.ts';
import { lookUp, refusal } from './refusal.ts';

type Test = (one: InterfaceAddress) => boolean;
/** Filters addresses by `value`. Keeps the matches if `isKept` is true (`include`), else the rest (`exclude`). */
type Selector = (all: Addresses, value: string, isKept: boolean) => Addresses;

const NOT_FORWARDED =
  '0.0.0.0/8|127.0.0.0/8|169.254.0.0/16|192.0.0.0/24|192.0.2.0/24|198.51.100.0/24|203.0.113.0/24|240.0.0.0/4|' +
  '::1/128|::/128|::ffff:0:0/96|2001:db8::/32|2001:10::/28|fe80::/10';
const RFC_1918 = '10.0.0.0/8|172.16.0.0/12|192.168.0.0/16';
const RFC_6598 = '100.64.0.0/10';
/**
 * The special-purpose networks of RFC 6890 that are not listed above. Like go-sockaddr, this list has 2001::/16 where
 * the RFC has 2001::/23.
 */
const SPECIAL = '192.88.99.0/24|198.18.0.0/15|64:ff9b::/96|100::/64|2001::/16|2002::/16|fc00::/7';

export const isV6: Test = ({ address }) => address.includes(':');
/** What go-sockaddr calls private. */
export const isSpecial = within([NOT_FORWARDED, RFC_1918, RFC_6598, SPECIAL].join('|'));
const isNotForwarded = within(NOT_FORWARDED);
export const isForwardable: Test = (one) => !isNotForwarded(one);
const isLoopback: Test = ({ address }) => /^(127\.|::1$)/.test(address);
const isLinkLocal: Test = ({ address }) => /^(169\.254\.|fe[89ab][0-9a-f]:)/.test(address);

const TYPES: Record<string, Test> = { ip: () => true, ipv4: (one) => !isV6(one), ipv6: isV6 };
const RFCS: Record<string, Test> = { 1918: within(RFC_1918), 6598: within(RFC_6598), 6890: isSpecial };
/**
 * The tests for `flags`. An address matches when its device has all the given device flags, or when the address itself
 * has any of the given address flags.
 */
const FLAGS: Record<string, { readonly device?: Test; readonly address?: Test }> = {
  up: { device: () => true },
  loopback: { device: ({ isInternal }) => isInternal, address: isLoopback },
  forwardable: { address: isForwardable },
  'global unicast': { address: (one) => !isLoopback(one) && !isLinkLocal(one) },
  'link-local unicast': { address: isLinkLocal },
};

const SELECTORS: Record<string, Selector> = {
  name: byPattern(({ name }) => name),
  address: byPattern((one) =>
    one.prefixLength === (isV6(one) ? 128 : 32) ? one.address : `${one.address}/${one.prefixLength}`,
  ),
  network: inTurn(within),
  rfc: inTurn((number) => lookUp(RFCS, number)),
  type(all, types, isKept) {
    const tests = partsOf(types).map((type) => lookUp(TYPES, type));
    return all.flatMap((one) => tests.filter((test) => test(one) === isKept).map(() => one));
  },
  flags(all, names, isKept) {
    const flags = partsOf(names).map((name) => lookUp(FLAGS, name));
    const ofDevice = flags.flatMap(({ device }) => device ?? []);
    const matches: Test = (one) =>
      (ofDevice.length > 0 && ofDevice.every((test) => test(one))) || flags.some(({ address }) => address?.(one));
    return all.filter((one) => matches(one) === isKept);
  },
};

export function select(all: Addresses, selector: string, value: string, isKept: boolean): Addresses {
  const name = selector.toLowerCase();
  return lookUp(SELECTORS, name === 'flag' ? 'flags' : name === 'rfcs' ? 'rfc' : name)(all, value, isKept);
}

function partsOf(value: string): string[] {
  return value.toLowerCase().split('|');
}

/**
 * Makes a selector that filters the addresses once for each of its values, and concatenates the results. So `exclude`
 * with two values removes only the addresses that match both: any other address survives one of the two passes.
 */
function inTurn(testOf: (value: string) => Test): Selector {
  return (all, values, isKept) =>
    partsOf(values)
      .map(testOf)
      .flatMap((test) => all.filter((one) => test(one) === isKept));
}

function byPattern(textOf: (one: InterfaceAddress) => string): Selector {
  return (all, pattern, isKept) => {
    const expression = regExpOf(pattern);
    return all.filter((one) => expression.test(textOf(one)) === isKept);
  };
}

function regExpOf(pattern: string): RegExp {
  const [foreign] = /\\[^\WdDwWsSbB]|\(\?[^:]|\[:|\[\^?\]/.exec(pattern.replaceAll('\\\\', '')) ?? [];
  if (foreign) throw refusal(`${foreign} is not supported in a pattern, because Go reads it differently`);
  try {
    return new RegExp(pattern);
  } catch (error) {
    throw refusal((error as Error).message);
  }
}

/** Makes a test for whether an address lies in one of these networks. The address's whole subnet must lie in it. */
function within(networks: string): Test {
  const tests = networks.split('|').map((network): Test => {
    const [, address = '', bits] = /^(.*)\/(\d{1,3})$/.exec(network) ?? [];
    const family = isIP(address) === 6 ? 'ipv6' : 'ipv4';
    const range = new BlockList();
    try {
      range.addSubnet(address, Number(bits), family);
    } catch {
      throw refusal(`expected a network such as "10.0.0.0/8", got ${JSON.stringify(network)}`);
    }
    return (one) =>
      isV6(one) === (family === 'ipv6') && one.prefixLength >= Number(bits) && range.check(one.address, family);
  });
  return (one) => tests.some((test) => test(one));
}
