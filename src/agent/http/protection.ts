import { isLoopback, parseIp } from '../../core/util/address.ts';
import { invalidConfig } from '../../core/util/error-helpers.ts';
import type { Access } from './gate.ts';
import type { Certificate } from './server-face.ts';

/**
 * Throws ERR_CONFIG_INVALID when other machines can reach `host` without protection. Such an address needs tokens, and
 * a certificate that protects them in transit. Neither is required behind a proxy.
 */
export function checkProtection(host: string, { tokens = [], isBehindProxy }: Access, certificate?: Certificate): void {
  const ip = parseIp(host);
  if (host === 'localhost' || (ip && isLoopback(ip)) || isBehindProxy) return;
  const missing = [
    ...(tokens.length > 0 ? [] : ['--http-tokens FILE']),
    ...(certificate ? [] : ['--http-certificate FILE and --http-key FILE']),
  ];
  if (missing.length === 0) return;
  throw invalidConfig(
    `http: other machines can reach ${host}. Add ${missing.join(', and ')}; or --behind-proxy, if a proxy encrypts and only it can reach this port`,
  );
}
