import type { PeerCertificate } from 'node:tls';
import { parseIp } from '../../core/util/address.ts';

/** Like tls.checkServerIdentity(), which in some releases of Node refuses every IPv6 address. */
export function checkIdentity(host: string, certificate: PeerCertificate): Error | undefined {
  const { X509Certificate } = process.getBuiltinModule('node:crypto');
  if (parseIp(host)?.length === 16 && new X509Certificate(certificate.raw).checkIP(host)) return undefined;
  return process.getBuiltinModule('node:tls').checkServerIdentity(host, certificate);
}
