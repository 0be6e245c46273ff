// The serialized form in which a shard of actors is handed from host to host when there is no store.
import { Buffer } from 'node:buffer';
import { bytesOf, textOf } from '../../core/util/bytes.ts';
import type { ShardConflict } from '../../index.ts';
import type { StoredActor, StoredAlarm } from './store.ts';

/**
 * The largest shard that a handoff can move, bytes. A write beyond this size is refused, because a drain would
 * otherwise lose the whole shard.
 */
export const ACTOR_SHARD_BYTES_MAX = 16 * 1024 * 1024;
/**
 * The first line of a packed shard. It is followed by one line for each actor: `key as JSON, tab, version, tab, state`.
 *
 * An alarm has a line of the same form, with its key wrapped in an array.
 */
export const HEADER = 'hearsay actors 1\n';
/** The format version of an alarm's line. It is written where an actor's line has its `version`. */
const ALARM_FORMAT = 1;
const NEWLINE = 10;
const QUOTE = 34;

/**
 * Merges two copies of a shard. All actors of `winner` are kept. An actor of `loser` is added only if all of these
 * hold:
 *
 * - `winner` has no actor with that key.
 * - The copies have no common history. If they have one, `winner` may have deleted the actor.
 * - The shard stays within ACTOR_SHARD_BYTES_MAX.
 *
 * The other actors of `loser` are reported as lost, except those that are equal in two copies with a common history.
 */
export function mergeShards(winner: Uint8Array, loser: Uint8Array, conflict: ShardConflict): Uint8Array {
  const kept = unpack(winner);
  const lost = new Map<string, StoredActor>();
  let bytes = winner.length;
  for (const [key, state] of unpack(loser)) {
    const known = kept.get(key);
    if (known && conflict.hasCommonHistory && known.json === state.json && known.alarm?.at === state.alarm?.at)
      continue;
    if (known || conflict.hasCommonHistory || bytes + sizeOf(key, state) > ACTOR_SHARD_BYTES_MAX) lost.set(key, state);
    else {
      kept.set(key, state);
      bytes += sizeOf(key, state);
    }
  }
  if (lost.size > 0) conflict.discard(pack(lost));
  return pack(kept);
}

export function countActors(packed: Uint8Array): number {
  return packed.reduce((count, byte, i) => count + Number(byte === NEWLINE && packed[i + 1] === QUOTE), 0);
}

export function unpack(packed: Uint8Array): Map<string, StoredActor> {
  const text = textOf(packed);
  if (!text.startsWith(HEADER)) throw new Error('the state of this shard is not of actors, or of a later release');
  const actors = new Map<string, StoredActor>();
  const alarms: [string, StoredAlarm][] = [];
  for (const line of text.slice(HEADER.length).split('\n').slice(0, -1)) {
    const [keyJson = '', version, json = ''] = line.split('\t');
    const key: string | [string] = JSON.parse(keyJson);
    // Copy the JSON, because a substring would keep the text of the whole shard in memory.
    if (typeof key === 'string') actors.set(key, { version: Number(version), json: textOf(bytesOf(json)) });
    else alarms.push([key[0], JSON.parse(json)]);
  }
  for (const [key, alarm] of alarms) {
    // The stored format allows an alarm without an actor, and several for one actor, of which the first counts.
    const actor = actors.get(key);
    if (actor && !actor.alarm) actors.set(key, { ...actor, alarm });
  }
  return actors;
}

export function pack(actors: Iterable<readonly [string, StoredActor]>): Uint8Array {
  const lines = Array.from(
    actors,
    ([key, { version, json, alarm }]) => `${JSON.stringify(key)}\t${version}\t${json}\n${alarmLine(key, alarm)}`,
  );
  return bytesOf(HEADER + lines.join(''));
}

/** The bytes of an actor in a packed shard. */
export function sizeOf(key: string, actor: StoredActor | undefined): number {
  return actor ? Buffer.byteLength(JSON.stringify(key)) + 3 + variableBytes(key, actor) : 0;
}

/** The part of sizeOf() that a method can change. */
export function variableBytes(key: string, { version, json, alarm }: StoredActor): number {
  return String(version).length + Buffer.byteLength(json) + (alarm ? Buffer.byteLength(alarmLine(key, alarm)) : 0);
}

function alarmLine(key: string, alarm: StoredAlarm | undefined): string {
  return alarm ? `${JSON.stringify([key])}\t${ALARM_FORMAT}\t${JSON.stringify(alarm)}\n` : '';
}
