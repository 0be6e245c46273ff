import type { WatchTarget } from '../base/types.ts';
import type { Context } from '../table/context.ts';
import { encodeHeartbeat } from './heartbeats.ts';
import type { RingProber } from './ring-prober.ts';

/** Selects the target of the driver's watch connection: our successor, if it accepts one (protocol §24.10). */
export class WatchTargets {
  readonly #context: Context;
  readonly #ring: RingProber;
  #slot = -1;
  #generation = 0;
  #target: WatchTarget | undefined;

  constructor(context: Context, ring: RingProber) {
    this.#context = context;
    this.#ring = ring;
  }

  get current(): WatchTarget | undefined {
    const { config, members } = this.#context;
    // While the ring searches for its neighbours, the successor is probably the same.
    if (!this.#ring.knowsNeighbours) return this.#target;
    const slot = this.#ring.successor;
    if (slot < 0 || config.disableTcpPings) this.#target = undefined;
    else if (!this.#target || slot !== this.#slot || members.generation(slot) !== this.#generation) {
      this.#slot = slot;
      this.#generation = members.generation(slot);
      this.#target = members.canWatch(slot)
        ? { name: members.name(slot), address: members.address(slot), hello: encodeHeartbeat(this.#context, slot) }
        : undefined;
    }
    return this.#target;
  }
}
