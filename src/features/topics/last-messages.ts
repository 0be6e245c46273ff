// The part of a publisher's stop or exit that runs on the engine's thread.
import type { RawLinks } from '../../core/calls/raw-links.ts';
import type { Clock } from '../../core/util/clock.ts';
import { TopicLink } from './topic-link.ts';
import { SIGNAL } from './wire.ts';

/** A member refuses the link of a process that it has not heard of yet, so a dial is repeated after a pause, ms. */
const DIALS = 5;
const REDIAL_MS = 50;

/** The published messages that wait for the link to a member. It is plain data, so it can be passed to another thread. */
export interface Unrouted {
  readonly member: string;
  readonly chunks: readonly Uint8Array[];
}

/**
 * Sends the messages on a new link, without waiting for the member's subscriptions. The member drops those that it does
 * not want. Resolves when it has them, or the link has failed.
 */
export function sendUnrouted(
  links: RawLinks,
  clock: Pick<Clock, 'after'>,
  { member, chunks }: Unrouted,
): Promise<void> {
  return new Promise((resolve) => {
    const dial = (left: number): void => {
      let hasOpened = false;
      let isWritten = false;
      const link: TopicLink = TopicLink.dial(links, member, {
        onFrame: () => true,
        onProgress: () => {
          hasOpened = true;
          if (isWritten || link.unsentBytes > 0) return;
          isWritten = true;
          link.askForReceipt();
        },
        onReceipt: resolve,
        onExpired: () => {},
        onBroken: () => (hasOpened || left === 1 ? resolve() : void clock.after(REDIAL_MS, () => dial(left - 1))),
      });
      for (const chunk of chunks) link.send(SIGNAL.messages, 0, chunk);
      link.send(SIGNAL.end);
    };
    dial(DIALS);
  });
}
