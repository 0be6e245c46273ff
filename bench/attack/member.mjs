// A member of the attacked cluster: one process with one cluster, as a user would have it. It writes into a
// replicated map all the time.
import { setTimeout as pause } from 'node:timers/promises';
import { BroadcastChannel } from 'node:worker_threads';
import { Cluster } from 'hearsay';
import { CHANNEL } from './loop-delay.mjs';
import { options, serve } from '../../scripts/helpers/process.mjs';

/** How often the memory of the process is measured, ms. */
const LOOK_MS = 20;
const WRITE_MS = 50;

const channel = new BroadcastChannel(CHANNEL);
const cluster = await Cluster.start({ bind: '127.0.0.1:0', ...options });
const map = cluster.map('work');
/** When this member saw that real members died or came back, by this machine's clock. */
const seen = [];
for (const type of ['dead', 'join']) {
  cluster.on(type, ({ name }) => {
    if (/^(member|guest)-/.test(name)) seen.push({ type, name, atMs: Date.now() });
  });
}
let rssPeak = 0;
let rssBefore = 0;
const look = () => {
  rssPeak = Math.max(rssPeak, process.memoryUsage.rss());
};
setInterval(look, LOOK_MS);
let written = 0;
let writing;

/** The longest time that the engine's thread stood still since the last call. */
function engineLoop() {
  return new Promise((resolve) => {
    channel.onmessage = ({ data }) => data.isEngine && resolve(data);
    channel.postMessage('read');
  });
}

serve(cluster.self.address, {
  /**
   * Joins through `seed`, and tries again for `patienceMs`. Returns the time that it took, ms, null = never,
   * and how often it failed.
   */
  join: async (seed, patienceMs) => {
    const began = performance.now();
    const took = () => performance.now() - began;
    for (let failures = 0; ; await pause(LOOK_MS)) {
      try {
        await cluster.join([seed]);
        return { ms: took(), failures };
      } catch {
        failures++;
        if (took() >= patienceMs) return { ms: null, failures };
      }
    }
  },
  untilMembers: async (count) => {
    while (cluster.members().length < count) await pause(LOOK_MS);
  },
  /** Starts to measure the cost of the attack. */
  begin: async () => {
    writing = setInterval(() => map.set(`${cluster.name}/${written++}`, 'x'), WRITE_MS);
    await engineLoop();
    rssPeak = rssBefore = process.memoryUsage.rss();
  },
  seen: () => seen,
  stopWriting: () => {
    clearInterval(writing);
    return { name: cluster.name, written };
  },
  /** Number of these writes that this member does not have. */
  missing: (writers) => {
    const has = ({ name }, i) => map.has(`${name}/${i}`);
    return writers.flatMap((writer) => Array.from({ length: writer.written }, (_, i) => has(writer, i))).filter((isThere) => !isThere).length;
  },
  paid: async () => {
    const { delay, work, waiting } = await engineLoop();
    look();
    // The longest turn in CPU time, if the system reports it per thread: then other processes on this machine
    // do not count.
    return { stopMs: (work ?? delay).max, memoryBytes: rssPeak - rssBefore, waiting };
  },
});
