import type { ClusterMap } from '../../../src/cluster/api/maps/map.ts';
import { textOf } from '../../../src/core/util/bytes.ts';
import type { MapChange } from '../../../src/features/maps/replicated-map.ts';
import type { Cells } from './model.ts';

/** Each map in the test has one set, one register and one counter. All three have this name. */
export const CRDT = 'crdt';
/**
 * The buffer capacity of the `subscribe()` loop. It is far smaller than a burst of changes, to test that a consumer
 * that keeps up still gets the whole burst.
 */
const CAPACITY = 4;

/** Reads a map's whole content as "cells": one text for each key, each set element, the register and the counter. */
export function readCells(map: ClusterMap): Map<string, string> {
  const cells = new Map<string, string>();
  for (const [key, value] of map.entries()) cells.set(`shared/${key}`, textOf(value));
  for (const owner of map.owners())
    for (const [key, value] of map.of(owner).entries()) cells.set(`own/${owner}/${key}`, textOf(value));
  for (const element of map.orSet(CRDT).texts()) cells.set(`set/${element}`, element);
  const values = map.register(CRDT).texts();
  if (values.length > 0) cells.set('register', values.join(' and '));
  const { value } = map.counter(CRDT);
  if (value !== 0) cells.set('counter', String(value));
  return cells;
}

/** The state of a map, reconstructed from the changes that its `subscribe()` loop delivers. */
export class Mirror {
  readonly #cells: Map<string, string>;
  /** Since when each cell has differed from the map. */
  #differedMs = new Map<string, number>();

  constructor(map: ClusterMap, failed: (error: unknown) => void) {
    this.#cells = readCells(map);
    this.#follow(map).catch(failed);
  }

  /**
   * Describes a cell in which this mirror differs from the map (`state`), or returns undefined. A cell that is gone
   * from the map may stay in the mirror for `lagMs`, because the event for an expiry comes after the value has expired.
   */
  problemOf(state: Cells, nowMs: number, lagMs: number): string | undefined {
    const differedMs = new Map<string, number>();
    for (const id of new Set([...state.keys(), ...this.#cells.keys()])) {
      if (state.get(id) === this.#cells.get(id)) continue;
      const what = `${id} is ${state.get(id)}, and by its events ${this.#cells.get(id)}`;
      const sinceMs = state.has(id) ? Number.NEGATIVE_INFINITY : (this.#differedMs.get(what) ?? nowMs);
      if (nowMs - sinceMs > lagMs) return `events: ${what}`;
      differedMs.set(what, sinceMs);
    }
    this.#differedMs = differedMs;
    return undefined;
  }

  async #follow(map: ClusterMap): Promise<void> {
    for await (const change of map.subscribe({ capacity: CAPACITY })) {
      const id = idOf(change);
      // A change event of a counter or a register has only part of its state, so read the whole value from the map.
      const isPart = change.space === 'counter' || change.space === 'register';
      const value = isPart ? readCells(map).get(id) : change.value && textOf(change.value);
      if (value === undefined) this.#cells.delete(id);
      else this.#cells.set(id, value);
    }
  }
}

function idOf({ space, owner, key, value, previous }: MapChange): string {
  if (space === 'shared') return `shared/${key}`;
  if (space === 'own') return `own/${owner}/${key}`;
  return space === 'set' ? `set/${textOf((value ?? previous) as Uint8Array)}` : space;
}
