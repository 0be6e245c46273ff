import { EventBuffer } from '../../util/event-buffer.ts';
import { eventsArguments } from '../input/arguments.ts';
import { type ClusterEvent, type DiagnosticsChannels, dataBytes, eventChannel } from './events.ts';

/** The readers of events(), and the diagnostics channel. */
export class EventStreams {
  readonly #buffers = new Set<EventBuffer<ClusterEvent>>();

  /** True when somebody reads events. */
  get areRead(): boolean {
    return this.#buffers.size > 0 || eventChannel.hasSubscribers;
  }

  /** Opens a buffer for one reader. With `isOver` it ends at once. */
  open(options: unknown, isOver: boolean): EventBuffer<ClusterEvent> {
    const { signal, capacity } = eventsArguments(options);
    const close = (): void => buffer.close();
    const onClose = (): void => {
      this.#buffers.delete(buffer);
      signal?.removeEventListener('abort', close);
    };
    const buffer = new EventBuffer<ClusterEvent>(capacity, onClose, dataBytes);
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
