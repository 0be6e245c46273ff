import { lookup as lookupAddress } from 'node:dns';
import { isIPv6 } from 'node:net';
import type { Call } from './upstream.ts';

/** Names with this ending are services: `web.service.hearsay`. */
export const SERVICE_SUFFIX = '.service.hearsay';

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

/** Finds services with `pick`, and all other names through the system. */
export function makeLookup(pick: (name: string) => Call<unknown>): Lookup {
  return ({ hostname }, _, callback) => {
    if (!hostname.endsWith(SERVICE_SUFFIX)) {
      lookupAddress(hostname, { all: true }, callback);
      return;
    }
    try {
      const call = pick(hostname.slice(0, -SERVICE_SUFFIX.length));
      call.ok();
      const { host, port } = call.instance;
      callback(null, [{ address: host, family: isIPv6(host) ? 6 : 4, port, ttl: 0 }]);
    } catch (error) {
      callback(error as Error, []);
    }
  };
}
