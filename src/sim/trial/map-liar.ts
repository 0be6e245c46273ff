import type { MapStore } from '../../state/store/map-store.ts';
import { encodeValue, nodeOf, recordKey, SPACE, type Space } from '../../state/store/record.ts';
import { KIND } from '../../state/store/record-table.ts';
import { bytesOf, latin1 } from '../../util/bytes.ts';
import type { Prng } from '../../util/prng.ts';

/** How many writes beyond the real ones a forged coverage claims. */
const BEYOND = [1, 3, 20, 1000, 2 ** 40];

/**
 * Makes the map of one member forge state about the writes of another: it claims that all have seen writes that do not
 * exist, or invents writes of the other member. The forgery is sent to the others in the usual way.
 */
export function injectLie(store: MapStore, victim: string, keys: readonly string[], prng: Prng): string | undefined {
  const pick = <T>(list: readonly T[]): T | undefined => list[prng.below(Math.max(1, list.length))];
  const version = pick([...store.log.versions()].filter(({ writer }) => nodeOf(writer) === victim));
  const key = pick(keys);
  if (version === undefined || key === undefined) return undefined;
  const { writer, max } = version;
  const next = max + 1 + prng.below(5);
  const forge = (space: Space, group: string, rest: string): string => {
    const name = recordKey(space, bytesOf(group), bytesOf(rest));
    const value = encodeValue({ expiresMs: 0, base: { timeMs: 0, counter: 0 }, payload: bytesOf('forged') });
    const timeMs = Math.max(store.wallMs, store.clock.timeMs);
    store.apply(0, [{ key: name, writer, sequence: next, timeMs, counter: 0, kind: KIND.value, value }], []);
    return `${writer} wrote ${JSON.stringify(latin1(name))} as ${next}`;
  };
  if (prng.below(2) === 0) {
    const to = max + (pick(BEYOND) as number);
    store.table.log.cover(writer, 0, to);
    return `all have seen ${writer} up to ${to}`;
  }
  if (writer.endsWith('!')) return forge(SPACE.own, victim, key);
  return prng.below(2) === 0 ? forge(SPACE.counter, 'hits', writer) : forge(SPACE.shared, '', `forged ${key}`);
}
