import { lookup as lookupAddress } from 'node:dns';
import { isIPv6 } from 'node:net';
import { type HostNames, SERVICE_SUFFIX } from './host-names.ts';

interface LookupRecord {
  readonly address: string;
  readonly family: number;
  readonly port?: number;
  /** How long the result may be reused, ms. */
  readonly ttl?: number;
}

/** The function type that undici's DNS interceptor calls. */
export type Lookup = (
  origin: { readonly hostname: string },
  options: unknown,
  callback: (error: Error | null, records: LookupRecord[]) => void,
) => void;

/** Finds services in `hosts`, and all other names through the system. */
export function makeLookup(hosts: HostNames): Lookup {
  return ({ hostname }, _, callback) => {
    if (!hostname.endsWith(SERVICE_SUFFIX)) {
      lookupAddress(hostname, { all: true }, callback);
      return;
    }
    try {
      const { call } = hosts.pick(hostname);
      call.ok();
      const { host, port } = call.instance;
      callback(null, [{ address: host, family: isIPv6(host) ? 6 : 4, port, ttl: 0 }]);
    } catch (error) {
      callback(error as Error, []);
    }
  };
}
