// Measures how long an event loop stands still. Load it with --import. It then loads itself into all threads
// that start later, and answers on a channel when the first thread asks. Only for benchmarks.
import { openSync, readSync } from 'node:fs';
import { createRequire, syncBuiltinESMExports } from 'node:module';
import { createHistogram, monitorEventLoopDelay } from 'node:perf_hooks';
import { BroadcastChannel, isMainThread, threadId, workerData } from 'node:worker_threads';

export const CHANNEL = 'hearsay-loop-delay';

/**
 * CPU time of this thread, and the time in which it waited for a processor, ns; undefined when the system
 * does not report them.
 */
function threadClock() {
  let file;
  try {
    file = openSync('/proc/thread-self/schedstat');
  } catch {
    return undefined;
  }
  const text = Buffer.alloc(64);
  return () => {
    // Reading the process's time makes the kernel update the time of this thread.
    process.cpuUsage();
    const [worked, waited] = text.latin1Slice(0, readSync(file, text, 0, 64, 0)).split(' ', 2).map(Number);
    return { worked, waited };
  };
}

/**
 * Two measurements of the same loop. `delay` is monitorEventLoopDelay with 1 ms, so an idle loop shows about
 * 1.1. On a busy machine it contains the time in which the thread waited for a processor. `work` is the CPU
 * time between two ticks of a timer of 1 ms: the turns themselves, about 0.05 when idle. `waiting` is the
 * share of time in which the thread could have worked but had no processor.
 */
export class LoopMonitor {
  #delay = monitorEventLoopDelay({ resolution: 1 });
  #work = createHistogram();
  #clock = threadClock();
  #since = { ms: performance.now(), waited: this.#clock?.().waited };

  start() {
    this.#delay.enable();
    if (!this.#clock) return;
    let last = this.#clock().worked;
    setInterval(() => {
      const now = this.#clock().worked;
      this.#work.record(Math.max(1, Math.round(now - last)));
      last = now;
    }, 1).unref();
  }

  /** The values since the start or the last call, ms. */
  read() {
    const { ms, waited } = this.#since;
    const waiting = this.#clock && (this.#clock().waited - waited) / 1e6 / (performance.now() - ms);
    const result = { delay: figures(this.#delay), work: this.#clock && figures(this.#work), waiting };
    this.reset();
    return result;
  }

  reset() {
    this.#delay.reset();
    this.#work.reset();
    this.#since = { ms: performance.now(), waited: this.#clock?.().waited };
  }
}

function figures(histogram) {
  const ms = (ns) => ns / 1e6;
  return { p50: ms(histogram.percentile(50)), p99: ms(histogram.percentile(99)), max: ms(histogram.max), samples: histogram.count };
}

if (isMainThread) {
  // The engine's thread does not get the flags of its process (src/cluster/start/worker-bridge.ts), so this file
  // would not be loaded there.
  const threads = createRequire(import.meta.url)('node:worker_threads');
  threads.Worker = class extends threads.Worker {
    constructor(file, options) {
      super(file, { ...options, execArgv: ['--import', import.meta.url] });
    }
  };
  syncBuiltinESMExports();
} else {
  const monitor = new LoopMonitor();
  monitor.start();
  const channel = new BroadcastChannel(CHANNEL);
  channel.unref();
  channel.onmessage = ({ data }) => {
    if (data === 'read') channel.postMessage({ threadId, isEngine: workerData?.settings !== undefined, ...monitor.read() });
    if (data === 'reset') monitor.reset();
  };
}
