import { memoryStore } from '../../src/actors/index.ts';
import { startActors } from './world.ts';

export const keysTo = (length, prefix = 'k') => Array.from({ length }, (_, i) => prefix + i);
export const METHODS = {
  set(_, inMs) {
    this.setAlarm(this.now() + inMs);
  },
  isSet() {
    return this.getAlarm() !== undefined;
  },
};

export async function startAlarms(hosts, options) {
  const world = await startActors(hosts, { init: () => ({}), methods: METHODS, store: memoryStore(), ...options });
  const { caller } = world;
  return {
    ...world,
    sleep: (ms) => new Promise((resolve) => caller.shards.clock.after(ms, resolve)),
    setAll: (keys, inMs) => Promise.all(keys.map((key) => caller.get(key).set(inMs))),
  };
}
