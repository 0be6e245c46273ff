// Packs the packets of maps for the trip between the program's thread and the engine's thread. They are posted as flat
// arrays, because cloning an object for each sender or receiver costs more than cloning the packet.
import type { GossipEvent } from '../../core/protocol/base/types.ts';
import { COPIED_BYTES_MAX } from '../../core/util/bytes.ts';
import type { MapCommand } from '../../features/layers/maps.ts';
import type { RuntimeEvent } from './change-log.ts';

/** One packet, and then its receivers. */
export type MapSends = [bytes: Uint8Array, ...to: string[]];
/** The sender and the bytes of each message, in turn. */
export type MapArrivals = (string | Uint8Array)[];

/** Returns undefined unless all these commands send the same packet. */
export function packSends(commands: readonly MapCommand[]): MapSends | undefined {
  let sends: MapSends | undefined;
  for (const command of commands) {
    if (command.kind !== 'send' || command.isReliable || command.isDense || command.id !== 0) return undefined;
    sends ??= [command.bytes];
    if (command.bytes !== sends[0]) return undefined;
    sends.push(command.to);
  }
  return sends;
}

export function unpackSends([bytes, ...receivers]: MapSends): MapCommand[] {
  return receivers.map((to) => ({ kind: 'send', to, bytes, isReliable: false, isDense: false, id: 0 }));
}

/** Returns undefined unless all these events are short messages of maps. Long ones are left to the Poster. */
export function packArrivals(events: readonly RuntimeEvent[]): MapArrivals | undefined {
  const arrivals: MapArrivals = [];
  for (const event of events) {
    if (event.type !== 'mapMessage' || event.payload.buffer.byteLength > COPIED_BYTES_MAX) return undefined;
    arrivals.push(event.from, event.payload);
  }
  return arrivals;
}

export function unpackArrivals(arrivals: MapArrivals): GossipEvent[] {
  const events: GossipEvent[] = [];
  for (let i = 0; i < arrivals.length; i += 2)
    events.push({ type: 'mapMessage', layer: 'maps', from: arrivals[i] as string, payload: arrivals[i + 1] as Uint8Array });
  return events;
}
