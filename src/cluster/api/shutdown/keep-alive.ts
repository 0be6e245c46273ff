import type { ServerResponse } from 'node:http';
import { hasSuccessor } from './internals.ts';

/** Makes a response say `Connection: close`, whatever headers the program gives it, unless a pipelined one follows. */
export function endKeepAlive(response: ServerResponse): void {
  if (response.headersSent) return;
  const { writeHead } = response;
  response.writeHead = (...args: unknown[]) => {
    if (!response.headersSent && !hasSuccessor(response.req)) {
      const at = args.findIndex((one) => typeof one === 'object' && one !== null);
      // After a setHeader(), Node reads a list of headers differently.
      if (at < 0) response.setHeader('Connection', 'close');
      else args[at] = withClose(args[at] as object);
    }
    return Reflect.apply(writeHead, response, args);
  };
}

/** Takes an object, a list of pairs, or a flat list of names and values. */
function withClose(headers: object): object {
  const isKept = (name: unknown): boolean => String(name).toLowerCase() !== 'connection';
  if (!Array.isArray(headers))
    return { ...Object.fromEntries(Object.entries(headers).filter(([name]) => isKept(name))), Connection: 'close' };
  if (Array.isArray(headers[0])) return [...headers.filter(([name]) => isKept(name)), ['Connection', 'close']];
  return [...headers.filter((_, i) => isKept(headers[i - (i % 2)])), 'Connection', 'close'];
}
