// A shard without a store, as it moves between hosts.
import { Buffer } from 'node:buffer';
import type { ShardConflict } from '../index.ts';
import { bytesOf, textOf } from '../util/bytes.ts';
import type { StoredActor, StoredAlarm } from './store.ts';

/**
 * The largest shard that a handoff can move, bytes. A write beyond this size is refused, because a drain would
 * otherwise lose the whole shard.
 */
export const ACTOR_SHARD_BYTES_MAX = 16 * 1024 * 1024;
/**
 * A packed shard consists of this header line, followed by a line `key as JSON, tab, version, tab, state` for each
 * actor. An alarm has a line of the same form, with its key wrapped in an array. An older release of hearsay, which has
 * no alarms, takes that line for an actor that nobody calls, and so preserves it in the next handoff.
 */
export const HEADER = 'hearsay actors 1\n';
/** The `version` in the line of an alarm. */
const ALARM_FORMAT = 1;
const NEWLINE = 10;
const QUOTE = 34;

/**
 * Merges two copies of a shard by keeping the actors of both. Where both have a key, the winner's actor stays and the
 * loser's is reported as lost. If the copies have a common history, an actor that only the loser has is reported as
 * lost too, because the winner may have deleted it.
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
    // Skip an alarm whose actor is missing or already has one. Both can happen when the shard has passed through a host
    // whose hearsay release does not support alarms. When such a release deletes an actor, it leaves the alarm behind.
    // When it merges two copies, it keeps the alarms of both, with the winner's first.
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
