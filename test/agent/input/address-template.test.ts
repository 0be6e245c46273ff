import { expect, test } from 'vitest';
import { expandAddresses } from '../../../src/agent/settings/address-template.ts';

const MACHINE = [
  'lo 127.0.0.1/8',
  'eth1 10.1.2.3/16',
  'eth0 192.168.1.5/24',
  'eth0 fd00::5/64',
  'eth0 fe80::1/64',
  'wan0 93.184.216.34/24',
  'docker0 172.17.0.1/12',
].map((line) => {
  const [name, address, prefixLength] = line.split(/[ /]/);
  return { name, address, prefixLength: Number(prefixLength), isInternal: name === 'lo', isDefault: name === 'eth0' };
});
const expand = (pipeline: string): string => expandAddresses(`{{ ${pipeline} }}`, () => MACHINE);

// `make interop ARGS=sockaddr` compares generated templates with go-sockaddr itself.
test.each([
  ['GetPrivateIP', '192.168.1.5'],
  ['GetPublicIP', '93.184.216.34'],
  ['GetInterfaceIP "eth0"', '192.168.1.5'],
  ['GetInterfaceIP "eth"', '10.1.2.3'],
  ['GetPrivateInterfaces | include "network" "10.0.0.0/8" | attr "address"', '10.1.2.3'],
  ['GetPrivateInterfaces | exclude "name" "eth0" | attr "address"', '172.17.0.1'],
  ['GetPrivateInterfaces | include "type" "IPv6" | attr "address"', 'fd00::5'],
  [
    'GetAllInterfaces | include "name" "^eth" | include "flags" "forwardable|up" | sort "name" | attr "address"',
    '192.168.1.5',
  ],
  ['GetAllInterfaces | include "rfc" "1918" | sort "-size" | limit 1 | attr "address"', '192.168.1.5'],
  ['GetAllInterfaces | include "flags" "loopback" | attr "address"', '127.0.0.1'],
  ['GetDefaultInterfaces | exclude "type" "IPv6" | attr "address"', '192.168.1.5'],
  ['GetAllInterfaces | exclude "flags" "loopback|link-local unicast" | attr "address"', '10.1.2.3'],
  ['GetAllInterfaces | include "network" "192.168.0.0/16|10.0.0.0/8" | attr "address"', '192.168.1.5'],
  ['GetPrivateInterfaces | sort "size,address" | include "name" "\\\\d{1}$" | attr "address"', '192.168.1.5'],
  ['GetPrivateInterfaces | include "type" "IPv4" | sort "size,address" | attr "address"', '172.17.0.1'],
])('the address template %s selects %s', (pipeline, address) => {
  expect(expand(pipeline)).toBe(address);
});

test.each([
  ['GetInterfaceIP "lo"', 'no address of this machine matches'],
  ['GetInterfaceIP', 'an argument is missing'],
  ['GetInterfaceIP "("', 'Invalid regular expression'],
  ['GetAllInterfaces', 'it gives a list'],
  ['GetAllInterfaces | include "network" "10"', 'expected a network'],
  ['GetPrivateIP | limit 1', 'limit cannot follow a single address'],
  ['GetAllInterfaces | include "network" "10.1.2.0/24" | attr "address"', 'no address of this machine matches'],
  ['GetAllInterfaces | GetPrivateIP', '"GetPrivateIP" is not supported; use include,'],
  ['GetAllInterfaces | limit "one"', 'expected a count'],
  ['GetAllInterfaces | include "flags" "down"', '"down" is not supported'],
  [
    'GetAllInterfaces | include "type" "ip|ip" | sort "size"',
    'sort "size" gives 14 addresses of two families no order',
  ],
  ['GetPrivateIP "eth0"', 'too many arguments'],
  ['GetInterfaceIP (printf "eth%d" 0)', '(printf is not supported'],
  ['GetInterfaceIP "eth[[:digit:]]"', '[: is not supported in a pattern'],
  ['GetInterfaceIP `\\Aeth`', '\\A is not supported in a pattern'],
  ['GetInterfaceIP "eth\\d"', '\\d is not supported in quotes'],
  ['toString', '"toString" is not supported; use GetPrivateIP,'],
])('the address template %s is refused: %s', (pipeline, why) => {
  expect(() => expand(pipeline)).toThrow(why);
});
