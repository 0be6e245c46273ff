// A cluster of engines in the simulator of hearsay, with the same methods as LightCluster.
import { HEADER, ROW } from '../../src/core/kernels/layout.ts';
import { Simulation } from '../../src/lab/sim/index.ts';
import { Prng } from '../../src/core/util/prng.ts';
import { STATUS } from '../../src/core/wire/constants.ts';

/** Delays that a packet may have, each as likely. */
const DELAYS = 100;
/** Until then members have probed some others, so they know how long answers take. */
const START_MS = 8000;

export class RealCluster {
  copies = 0;
  heard = () => {};
  #sim;
  #random;
  #size = Number.POSITIVE_INFINITY;

  constructor(count, seed) {
    this.#random = new Prng(seed);
    this.#sim = new Simulation({ seed, profile: 'lan', history: 0, rejoinIntervalMs: 0 });
    this.#sim.addNodes(count);
    this.#sim.acquaint();
    this.#sim.check({
      name: 'overlay',
      event: (node, event) => void (event.type === 'message' && this.heard(node)),
      packet: (_, bytes) => void (bytes.length > this.#size && this.copies++),
    });
  }

  get nowMs() {
    return this.#sim.nowMs;
  }

  get members() {
    return [...this.#sim.nodes.values()];
  }

  set latency(latency) {
    const ms = Array.from({ length: DELAYS }, (_, i) => latency((i + 0.5) / DELAYS));
    this.#sim.network.options = { ...this.#sim.network.options, latency: { kind: 'measured', ms } };
  }

  set loss(loss) {
    this.#sim.network.options = { ...this.#sim.network.options, loss };
  }

  start() {
    this.#sim.run(START_MS);
  }

  /** Each member probes another one. */
  probe() {
    this.#sim.run(1000);
  }

  run(ms) {
    this.#sim.run(ms);
  }

  kill({ name }) {
    this.#sim.crash(name);
  }

  /** Each member forgets this share of the others. */
  forget(share) {
    for (const { kernels } of this.#sim.up) {
      const { table } = kernels;
      for (let slot = 0; slot < table.u32[HEADER.live >>> 2]; slot++) {
        const at = table.rowsOffset + slot * ROW.stride;
        if (this.#random.unit() < share && table.u8[at + ROW.status] === STATUS.alive) table.u8[at + ROW.status] = STATUS.dead;
      }
      table.u32[HEADER.changeCount >>> 2]++;
    }
  }

  broadcast(from, data) {
    const startMs = this.nowMs;
    this.#size = data.length;
    const request = this.#sim.act(from.name, (engine, now) =>
      engine.commandLayer(now, 'broadcast', 'send', { data, wantsReport: true }),
    );
    let report;
    this.#sim.check({
      name: 'report',
      event: (node, event) => {
        if (node === from && event.type === 'done' && event.request === request)
          report ??= { ...event.value, tookMs: this.nowMs - startMs };
      },
    });
    this.#sim.until(() => report !== undefined, 15_000);
    return report;
  }
}
