// This file is separate from address.ts because it needs HearsayError, and importing that class loads the whole
// library. CLI commands can thus use address.ts without that cost.

import { type Address, parseIp } from './address.ts';
import { invalidArgument } from './error-helpers.ts';

/** Parses `ip:port` or `[ip]:port`; throws ERR_ARGUMENT_INVALID with the expected form. */
export function parseAddress(text: string): Address {
  const match = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(text);
  const ip = match ? parseIp((match[1] ?? match[2]) as string) : undefined;
  const port = match ? Number(match[3]) : -1;
  if (!ip || port < 0 || port > 65535) {
    throw invalidArgument(`address: expected "ip:port" or "[ipv6]:port", got ${JSON.stringify(text)}`);
  }
  return { ip, port };
}
