import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';

/** An address of a network interface that is up. */
export interface InterfaceAddress {
  readonly name: string;
  readonly address: string;
  readonly prefixLength: number;
  /**
   * True when the address belongs to a loopback device. The address alone does not tell, because such a device can have
   * any address.
   */
  readonly isInternal: boolean;
  /** Its interface has the default route. */
  readonly isDefault: boolean;
}

export type Addresses = readonly InterfaceAddress[];

/**
 * Returns this machine's addresses in the order in which Go lists them: by interface index, and IPv4 first within an
 * interface. The order matters because it breaks ties when a template sorts the addresses.
 */
export function ownAddresses(): Addresses {
  const routed = /^(\S+)\t00000000\t(?:\S+\t){5}00000000\t/m.exec(linuxFile('/proc/net/route'))?.[1];
  const all = Object.entries(networkInterfaces()).flatMap(([label, entries = []]) => {
    // On Linux, an address with the label eth0:1 is listed under that label. Remove the suffix to get the name of its
    // interface, eth0.
    const name = process.platform === 'linux' ? label.replace(/:.*/, '') : label;
    const index = Number(linuxFile(`/sys/class/net/${name}/ifindex`));
    return entries.map(({ address, cidr, internal: isInternal }) => {
      const prefixLength = Number(cidr?.split('/')[1]);
      const one = { name, address, prefixLength, isInternal, isDefault: name === routed };
      return { one, rank: index === 0 ? 0 : 2 * index + Number(address.includes(':')) };
    });
  });
  return all.sort((a, b) => a.rank - b.rank).map(({ one }) => one);
}

/** Reads a file that only Linux has. Returns '' on other systems. */
function linuxFile(path: string): string {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    return '';
  }
}
