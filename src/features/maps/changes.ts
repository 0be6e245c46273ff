import { textOf } from '../../core/util/bytes.ts';
import { Fifo } from '../../core/util/fifo.ts';
import { MapSet, registerChangeOf } from './crdts.ts';
import type { MapChange } from './map-change.ts';
import { MergedChanges } from './merged-changes.ts';
import type { MapStore } from './store/map-store.ts';
import { KEY_SPACE } from './store/record.ts';
import type { StoreChange } from './store/store-types.ts';

/** How far a map may run ahead of its listeners. */
export const POSTPONED_MAX = 1024;
export const POSTPONED_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Turns changes of records into the changes that a program sees, and holds them back until the store's operation is
 * complete. A listener can therefore safely write to the map, and all listeners get all changes in the same order.
 */
export class MapChanges {
  /** Is told of each change by another member that is not postponed. */
  onRemote: ((change: MapChange) => void) | undefined;
  readonly #store: MapStore;
  readonly #emit: (change: MapChange) => void;
  readonly #waiting = new Fifo<() => void>();
  #onFirstSkip: (() => void) | undefined;
  #isDelivering = false;
  /** Holds the changes of other members while the listeners are behind (see ListenerPace). */
  #postponed: MergedChanges | undefined;
  /** The callbacks that wait until #postponed has passed a serial. */
  readonly #followers = new Fifo<{ readonly serial: number; readonly run: () => void }>();

  constructor(store: MapStore, emit: (change: MapChange) => void, onFirstSkip: () => void) {
    this.#onFirstSkip = onFirstSkip;
    this.#store = store;
    this.#emit = emit;
  }

  /** Call this when the store has just changed a record. */
  note(change: StoreChange): void {
    const { key, type, payload: value, previous, node, isLocal } = change;
    if (key.space === KEY_SPACE.set) this.#noteElement(change);
    else if (key.space === KEY_SPACE.register) this.#noteRegister(change);
    else {
      const space = key.space === KEY_SPACE.shared ? 'shared' : key.space === KEY_SPACE.own ? 'own' : 'counter';
      const owner = space === 'own' ? key.groupText : undefined;
      const name = space === 'counter' ? key.groupText : textOf(key.rest);
      this.#add({ type, space, key: name, owner, value, previous, node, isLocal });
    }
  }

  /** Queues another callback of the program, in order with the changes. */
  defer(run: () => void): void {
    this.#waiting.push(run);
  }

  /** True when deliver() has something to do. */
  get isDue(): boolean {
    return this.#waiting.size > 0;
  }

  get isPostponing(): boolean {
    return this.#postponed !== undefined;
  }

  /** True when no further message should be applied before releaseNext(). */
  get isFull(): boolean {
    const postponed = this.#postponed;
    return postponed !== undefined && (postponed.size > POSTPONED_MAX || postponed.bytes > POSTPONED_BYTES_MAX);
  }

  /** Holds further changes back for releaseNext(). Those of this node's own writes are still delivered at once. */
  postpone(): void {
    this.#postponed ??= new MergedChanges();
  }

  /** Queues the oldest postponed change for deliver(). Without one, it ends postpone() and returns false. */
  releaseNext(): boolean {
    const change = this.#postponed?.shift();
    if (change) this.#queue(change);
    else this.#postponed = undefined;
    const firstSerial = this.#postponed?.firstSerial ?? Number.POSITIVE_INFINITY;
    for (let next = this.#followers.first; next && next.serial < firstSerial; next = this.#followers.first) {
      this.#followers.shift();
      this.defer(next.run);
    }
    return change !== undefined;
  }

  /** Calls `run` once the changes that are postponed now have been delivered. */
  afterPostponed(run: () => void): void {
    const postponed = this.#postponed;
    if (postponed?.size) this.#followers.push({ serial: postponed.serial, run });
    else run();
  }

  /** Delivers the postponed changes now, because the program may have seen the map with them. */
  flush(): void {
    if (!this.#postponed) return;
    while (this.releaseNext());
    this.deliver();
  }

  /** Delivers the queued changes. When a listener throws, the remaining changes wait for the next call. */
  deliver(): void {
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    try {
      for (let run = this.#waiting.shift(); run; run = this.#waiting.shift()) run();
    } finally {
      this.#isDelivering = false;
    }
  }

  #add(change: MapChange): void {
    const postponed = this.#postponed;
    if (postponed && !change.isLocal) {
      postponed.push(change);
      while (this.isFull && postponed.skipOne());
      if (postponed.skipped === 0) return;
      this.#onFirstSkip?.();
      this.#onFirstSkip = undefined;
      return;
    }
    if (postponed) for (const earlier of postponed.takeLike(change)) this.#queue(earlier);
    else if (!change.isLocal) this.onRemote?.(change);
    this.#queue(change);
  }

  #queue(change: MapChange): void {
    this.defer(() => this.#emit(change));
  }

  /**
   * Notes a change of a set element. Each add() stores a separate record (a "tag") for the element, and the element
   * leaves the set only when its last tag is removed.
   */
  #noteElement({ key, type, node, isLocal }: StoreChange): void {
    const [name, element] = [key.group.slice(), MapSet.elementIn(key.rest.slice()) as Uint8Array];
    const isAbsent = (): boolean => this.#store.versions(KEY_SPACE.set, name, element).size === 0;
    const change = { type, space: 'set', key: key.groupText, owner: undefined, node, isLocal } as const;
    if (type === 'set') this.#add({ ...change, value: element, previous: undefined });
    // Check again before reporting the removal: a later record in the same message may add a new tag for this element.
    else if (isAbsent()) {
      const removal = { ...change, value: undefined, previous: element };
      this.defer(() => isAbsent() && (this.#postponed ? this.#add(removal) : this.#emit(removal)));
    }
  }

  /**
   * Notes a change of a register. A value that overwrites another one is a single change, although two records change.
   */
  #noteRegister({ key, type, previous, node, isLocal }: StoreChange): void {
    const { lost, gained } = registerChangeOf(this.#store, key, previous);
    const change = { space: 'register', key: key.groupText, owner: undefined, node, isLocal } as const;
    const overwritten = lost.splice(0, gained.length);
    for (const value of lost)
      this.#add({ ...change, type: type === 'set' ? 'delete' : type, value: undefined, previous: value });
    for (const [i, value] of gained.entries()) this.#add({ ...change, type: 'set', value, previous: overwritten[i] });
  }
}
