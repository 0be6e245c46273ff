import { textOf } from '../util/bytes.ts';
import { Fifo } from '../util/fifo.ts';
import { MapSet, registerChangeOf } from './crdts.ts';
import type { MapStore } from './store/map-store.ts';
import { KEY_SPACE } from './store/record.ts';
import type { StoreChange } from './store/store-types.ts';

/** A change in a map. */
export interface MapChange {
  /** The kind of change. 'expire' means that the value's time to live is over, or that its owner is gone. */
  readonly type: 'set' | 'delete' | 'expire';
  /** What has changed: a key of the map, a key in an owner's namespace, or a counter, set or register. */
  readonly space: 'shared' | 'own' | 'counter' | 'set' | 'register';
  /** The key, or the name of the counter, set or register. */
  readonly key: string;
  /** The owner of the namespace; undefined unless `space` is 'own'. */
  readonly owner: string | undefined;
  /** The new value; undefined unless `type` is 'set'. For a set, the element. */
  readonly value: Uint8Array | undefined;
  /** The old value. For a set, the element that was removed. */
  readonly previous: Uint8Array | undefined;
  /** The node that wrote it. */
  readonly node: string;
  /** True when this node made the change. */
  readonly isLocal: boolean;
}

/**
 * Turns changes of records into the changes that a program sees, and holds them back until the store's operation is
 * complete. A listener can therefore safely write to the map, and all listeners get all changes in the same order.
 */
export class MapChanges {
  readonly #store: MapStore;
  readonly #emit: (change: MapChange) => void;
  readonly #waiting = new Fifo<() => void>();
  #isDelivering = false;

  constructor(store: MapStore, emit: (change: MapChange) => void) {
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
    else if (isAbsent()) this.defer(() => isAbsent() && this.#emit({ ...change, value: undefined, previous: element }));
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
