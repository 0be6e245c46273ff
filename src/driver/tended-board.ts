import { HeartbeatBoard, ONE_ROW } from '../transport/heartbeat-board.ts';
import type { Address } from '../util/address.ts';
import type { NodeWorld } from './world.ts';

/** The heartbeat board of a node whose sockets tend none: in the simulator, and with a program's own transport. */
export class TendedBoard {
  readonly board = new HeartbeatBoard(ONE_ROW);
  readonly #world: NodeWorld;
  readonly #alarm: () => void;
  #cancel: (() => void) | undefined;

  constructor(world: NodeWorld, alarm: () => void) {
    this.#world = world;
    this.#alarm = alarm;
    this.board.onEarlier = this.#plan;
  }

  stop(): void {
    this.board.onEarlier = () => {};
    this.#cancel?.();
  }

  readonly #plan = (): void => {
    const { wakeMs } = this.board;
    this.#cancel?.();
    if (Number.isFinite(wakeMs)) this.#cancel = this.#world.after(Math.max(0, wakeMs - this.#world.now()), this.#tend);
  };

  readonly #tend = (): void => {
    this.#cancel = undefined;
    // A timer may fire a fraction of a ms early.
    const isAlarm = this.board.tend(Math.max(Math.floor(this.#world.now()), this.board.wakeMs), this.#send);
    this.#world.flush();
    this.#plan();
    if (isAlarm) this.#alarm();
  };

  readonly #send = (_: number, to: Address, packet: Uint8Array): void => this.#world.send(to, packet);
}
