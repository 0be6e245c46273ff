import { FRAME } from './frames.ts';
import type { LinkCommand, LinkEvent } from './link-port.ts';

/** A first request of this service turns a link into a topic link (src/topics). It follows the values of SERVICE. */
export const TOPICS_SERVICE = 5;

export type LinkListener = (event: LinkEvent) => void;

/** Request links whose user reads and writes the frames itself. */
export interface RawLinks {
  /** Opens a link, and returns its id. */
  dial(member: string, listener: LinkListener): number;
  drive(commands: readonly LinkCommand[]): void;
  /** Closes a link, also one that has ended. `fault` says how the member has broken the protocol. */
  close(id: number, member: string, fault?: string): void;
}

/** True when the first data of a link asks for a topic link. */
export function opensTopics(data: Uint8Array): boolean {
  return data[0] === FRAME.request && data[1] === TOPICS_SERVICE;
}
