import { StringDecoder } from 'node:string_decoder';
import type { Instance } from '../../index.ts';

/** How many bytes of a value or message viewers see. */
export const TEXT_MAX = 200;

/** The beginning of the data as text; undefined when it is binary. */
export function beginningOf(data: Uint8Array, bytes = TEXT_MAX): string | undefined {
  const start = data.subarray(0, bytes);
  // Treat the data as binary if it has a control character below tab (9).
  if (start.some((byte) => byte < 9)) return undefined;
  // Cutting the data may have split a multi-byte character. StringDecoder leaves such an incomplete character out.
  return new StringDecoder().write(start);
}

/** Formats a service instance as `name:port`, such as `mail:25`, or as just the name if it has no port. */
export function instanceText({ name, port }: Instance): string {
  return port === 0 ? name : `${name}:${port}`;
}
