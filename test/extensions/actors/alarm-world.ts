import { memoryStore } from '../../../src/extensions/actors/index.ts';
import { startActors } from './world.ts';

export const keysTo = (length, prefix = 'k') => Array.from({ length }, (_, i) => prefix + i);
export const METHODS = {
  set(_, inMs) {
    this.setAlarm(this.now() + inMs);
  },
  now() {
    return this.now();
  },
  isSet() {
    return this.getAlarm() !== undefined;
  },
};

/** A store that has a column for each field of an alarm that the first release with alarms knew, and refuses others. */
export function ownStore(keep = (dueAt) => dueAt) {
  const store = memoryStore();
  const rowOf = (actor) => {
    if (!actor?.alarm) return actor;
    const { at, failures, dueAt, ...others } = actor.alarm;
    if (Reflect.ownKeys(others).length > 0) throw new Error('no such column');
    return { ...actor, alarm: { at, failures, dueAt: keep(dueAt) } };
  };
  const commitActors = async (name, shard, token, changes) =>
    store.commitActors(name, shard, token, new Map(Array.from(changes, ([key, actor]) => [key, rowOf(actor)])));
  return { ...store, commitActors };
}

export async function startAlarms(hosts, options) {
  const world = await startActors(hosts, { init: () => ({}), methods: METHODS, store: memoryStore(), ...options });
  const { caller } = world;
  return {
    ...world,
    sleep: (ms) => new Promise((resolve) => caller.shards.clock.after(ms, resolve)),
    setAll: (keys, inMs) => Promise.all(keys.map((key) => caller.get(key).set(inMs))),
  };
}
