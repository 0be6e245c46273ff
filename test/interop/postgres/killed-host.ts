// A host of alarms that ends as if it was killed: from one moment on, its database hears nothing from it.
import { vi } from 'vitest';

/** Only ends a hang, ms. It is shorter than the longest backoff of an alarm. */
const LONG_MS = 100_000;
const QUIET = { debug() {}, info() {}, warn() {}, error() {} };

export const HANG = () => new Promise(() => {});

/**
 * Runs a host of `release` until the handlers of `keys` actors have begun, and returns the attempts that they have seen.
 * With `isNew`, it first sets their alarms.
 */
export async function runUntilKilled(release, pool, { keys, alarm, isNew = false }) {
  const attempts = new Map();
  const running = new Set();
  let isKilled = false;
  const query = (...args) => {
    if (isKilled) return Promise.reject(Object.assign(new Error('killed'), { code: 'ECONNREFUSED' }));
    const result = pool.query(...args).finally(() => running.delete(result));
    running.add(result);
    return result;
  };
  const cluster = await release.Cluster.start({ bind: '127.0.0.1:0', logger: QUIET });
  try {
    const timers = release.actors(cluster, 'timers', {
      store: release.postgresStore({ query }),
      count: 8,
      timeoutMs: LONG_MS,
      alarmConcurrency: 2 * keys,
      init: () => ({}),
      methods: {
        set() {
          this.setAlarm(this.now());
        },
      },
      alarm(_, { attempt }) {
        attempts.set(this.key, attempt);
        return alarm();
      },
    });
    await timers.shards.ready();
    if (isNew)
      await Promise.all(Array.from({ length: keys }, (_, i) => timers.get(`k${i}`, { timeoutMs: LONG_MS }).set()));
    await vi.waitUntil(() => attempts.size === keys && running.size === 0, { timeout: LONG_MS });
    return [...new Set(attempts.values())].sort();
  } finally {
    isKilled = true;
    await cluster.stop();
  }
}
