// Generated address templates, on generated interfaces in a network namespace: the agent beside go-sockaddr.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { ROOT } from '../../../helpers/files.ts';

const MACHINES = Number(process.env['SOCKADDR_MACHINES'] ?? 5);
const TEMPLATES = 150;

const DEVICES = ['eth1', 'eth0', 'wan0', 'docker0'];
const ADDRESSES = `10.0.1.5/24 10.9.0.2/8 10.200.0.1/7 192.168.50.5/24 192.168.7.7/32 172.17.0.1/16 100.64.3.4/10
  93.184.216.34/24 8.8.4.4/32 169.254.1.1/16 192.0.2.9/24 192.0.0.9/29 192.88.99.1/24 198.18.0.1/15 fd00::5/64
  fd00:1::1/128 fe80::1/64 2001:db8::1/64 2001:470::2/48 2a00:1450::9/64 2002:a00::1/48`.split(/\s+/);
const NETWORKS = ['10.0.0.0/8', '10.0.1.0/25', '192.168.0.0/16', '127.0.0.0/8', '0.0.0.0/0', 'fc00::/7', '::/0'];
const FLAGS = ['up', 'loopback', 'forwardable', 'global unicast', 'link-local unicast', 'Loopback'];
const PATTERNS = ['^eth', 'eth0$', 'lo|wan', '0', '^(?:docker|eth)\\d{1}'];
const KEYS = ['address', 'size', 'private', 'name', 'type', 'Size'];

/** With the two addresses of `lo` at most 12. Beyond that, Go does not specify the order of ties. */
const MACHINE = fc.record({
  addresses: fc.uniqueArray(
    fc.record({
      address: fc.constantFrom(...ADDRESSES),
      device: fc.constantFrom('lo', ...DEVICES),
      hasLabel: fc.boolean(),
    }),
    { minLength: 6, maxLength: 10, selector: ({ address }) => address },
  ),
  routed: fc.constantFrom(...DEVICES),
});

const some = (values: readonly string[], separator = '|') =>
  fc.array(fc.constantFrom(...values), { minLength: 1, maxLength: 3 }).map((parts) => parts.join(separator));
const SELECTION = fc.oneof(
  fc.constantFrom(...PATTERNS).map((pattern) => `"name" \`${pattern}\``),
  fc.constantFrom('^10\\\\.', '/24$', '/', '7$|:1$').map((pattern) => `"address" "${pattern}"`),
  some(NETWORKS).map((networks) => `"network" "${networks}"`),
  some(['IPv4', 'ipv6', 'ip']).map((types) => `"type" "${types}"`),
  some(['1918', '6598', '6890']).map((numbers) => `"rfc" "${numbers}"`),
  some(FLAGS).map((flags) => `"flags" "${flags}"`),
);
const STEP = fc.oneof(
  SELECTION.map((selection) => `include ${selection}`),
  SELECTION.map((selection) => `exclude ${selection}`),
  some(['default', ...KEYS.flatMap((key) => [key, `+${key}`, ` -${key}`])], ',').map(
    (keys) => `limit 12 | sort "${keys}"`,
  ),
);
/** The other sources are rare, because go-sockaddr runs `ip route` for each comparison of their sort. */
const SOURCE = fc.oneof(
  { arbitrary: fc.constant('GetAllInterfaces'), weight: 12 },
  fc.constantFrom('GetDefaultInterfaces', 'GetPrivateInterfaces', 'GetPublicInterfaces'),
);
const PIPELINE = fc
  .tuple(SOURCE, fc.array(STEP, { minLength: 1, maxLength: 3 }))
  .map(([source, steps]) => [source, ...steps, 'attr "address"'].join(' | '));
const SINGLE = ['GetPrivateIP', 'GetPublicIP', ...PATTERNS.map((pattern) => `GetInterfaceIP \`${pattern}\``)];

/** Prints the results of go-sockaddr, then ours. */
function scriptOf({ addresses, routed }: typeof MACHINE extends fc.Arbitrary<infer T> ? T : never): string {
  const labelOf = (address: string, device: string) => (address.includes(':') ? '' : `label ${device}:1`);
  return [
    'mount -t sysfs none /sys',
    'ip link set lo up',
    'ip link add name eth1 type veth peer name eth0',
    'ip link add name wan0 type veth peer name docker0',
    ...DEVICES.map((device) => `ip link set ${device} addrgenmode none && ip link set ${device} up`),
    // Node groups addresses by label, so it cannot show one with a label between two without.
    ...addresses
      .toSorted((a, b) => Number(a.hasLabel) - Number(b.hasLabel))
      .map(
        ({ address, device, hasLabel }) =>
          `ip address add ${address} dev ${device} ${hasLabel ? labelOf(address, device) : ''}`,
      ),
    `ip route add default via 203.0.113.1 dev ${routed} onlink`,
    // The kernel marks a device as running a moment after it is up, and Node lists only such devices.
    `until [ "$(ip -o link | grep -c 'state UP')" = ${DEVICES.length} ]; do :; done`,
    '"$INTEROP_SOCKADDR" "$@"',
    '"$0" --import ./scripts/typescript.mjs test/interop/agent/sockaddr/ours.ts "$@"',
  ].join('\n');
}

test.each(fc.sample(MACHINE, { seed: 1, numRuns: MACHINES }).map((machine, i) => [i, machine] as const))(
  'address templates select what go-sockaddr selects, on machine %i',
  async (seed, machine) => {
    const templates = [...SINGLE, ...fc.sample(PIPELINE, { seed, numRuns: TEMPLATES })].map((text) => `{{ ${text} }}`);
    const user = process.getuid?.() === 0 ? [] : ['--map-root-user'];
    const args = [...user, '--net', '--mount', 'sh', '-ec', scriptOf(machine), process.execPath, ...templates];
    const { stdout } = await promisify(execFile)('unshare', args, { cwd: ROOT });
    const [theirs, ours] = stdout.split('\n', 2).map((line): string[] => JSON.parse(line));
    const named = (results: string[]) => results.map((result, i) => `${templates[i]} ${result}`);
    expect(named(ours), JSON.stringify(machine)).toEqual(named(theirs));
    expect(new Set(theirs).size).toBeGreaterThan(5);
  },
  300_000,
);
