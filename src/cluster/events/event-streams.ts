import type { Clock } from '../../core/util/clock.ts';
import type { WarningCode } from '../../core/util/errors.ts';
import { type Consumer, EventBuffer } from '../../core/util/event-buffer.ts';
import { eventsArguments } from '../input/arguments.ts';
import { type ClusterEvent, type DiagnosticsChannels, dataBytes, eventChannel } from './events.ts';

type Warn = (code: WarningCode, fields: object, message: string) => void;

/** Passes events to the iterators returned by events(), and to the diagnostics channel. */
export class EventStreams {
  readonly #buffers = new Set<EventBuffer<ClusterEvent>>();

  /** True when somebody reads events. */
  get areRead(): boolean {
    return this.#buffers.size > 0 || eventChannel.hasSubscribers;
  }

  /** Opens an event buffer for one reader. If `isOver` is true, the buffer's iterator ends at once. */
  open(options: unknown, isOver: boolean, clock: Clock, warn: Warn): EventBuffer<ClusterEvent> {
    const { signal, capacity } = eventsArguments(options);
    const close = (): void => buffer.close();
    const onClose = (): void => {
      this.#buffers.delete(buffer);
      signal?.removeEventListener('abort', close);
    };
    const buffer = new EventBuffer<ClusterEvent>(capacity, onClose, dataBytes);
    buffer.consumer = consumerOf('events()', clock, warn);
    if (signal?.aborted || isOver) buffer.close();
    else {
      this.#buffers.add(buffer);
      signal?.addEventListener('abort', close, { once: true });
    }
    return buffer;
  }

  publish(cluster: string, event: ClusterEvent): void {
    for (const buffer of this.#buffers) buffer.push(event);
    if (eventChannel.hasSubscribers) {
      const message: DiagnosticsChannels['hearsay:event'] = { cluster, event };
      eventChannel.publish(message);
    }
  }

  close(): void {
    for (const buffer of this.#buffers) buffer.close();
  }
}

/**
 * Creates the Consumer hooks of an event buffer, which warn when the program's loop over the buffer falls behind.
 * `source` names the call that returned the iterator, for the warning.
 */
export function consumerOf(source: string, clock: Clock, warn: Warn): Consumer {
  return {
    soon: (run) => clock.soon(run),
    fellBehind: () =>
      warn(
        'HEARSAY_EVENTS_DROPPED',
        { source },
        `the loop that reads ${source} has fallen behind, so the oldest events are dropped and counted in \`dropped\`; read the state again, and speed the loop up`,
      ),
  };
}
