import { bytesOf, jsonIn } from '../../core/util/bytes.ts';
import { jsonText } from '../../core/util/json-text.ts';
import { AS_IS, MS, readOptions } from '../../core/util/options.ts';
import { dataArgument, msArgument, optionsArgument } from '../input/arguments.ts';
import { type LeafRequest, parseMixed, piecesOf } from './request.ts';

/** Sends a request to the leaf's core member, and resolves with the answer. */
export type AskCore = (request: LeafRequest, data?: Uint8Array) => Promise<Uint8Array>;

/**
 * A replicated map (docs/maps.md) as a leaf sees it: each call asks a core member. Some member must have opened the
 * map.
 */
export class LeafMap {
  /** Name of the map. */
  readonly name: string;
  readonly #ask: AskCore;

  /** @internal Created by Leaf.map(). */
  constructor(name: string, ask: AskCore) {
    this.name = name;
    this.#ask = ask;
  }

  /** The value; undefined when there is none. */
  async get(key: string): Promise<Uint8Array | undefined> {
    const { head, bytes } = parseMixed(await this.#ask({ do: 'get', map: this.name, key }));
    return head === true ? bytes : undefined;
  }

  /** The value parsed as JSON; undefined when there is none. */
  async getJson(key: string): Promise<unknown> {
    const value = await this.get(key);
    return value && jsonIn(value);
  }

  /** Writes a shared key through a core member. With `ttlMs` the value expires after that time. */
  async set(
    key: string,
    value: Uint8Array | string,
    options: { readonly ttlMs?: number | undefined } = {},
  ): Promise<void> {
    const { ttlMs } = optionsArgument(options, { ttlMs: MS });
    const request = { do: 'set', map: this.name, key } as const;
    const data = dataArgument('value', value);
    await this.#ask(ttlMs === undefined ? request : { ...request, ttlMs: msArgument('ttlMs', ttlMs, 0) }, data);
  }

  /** Like set(), with the value serialized as JSON. getJson() reads it. */
  async setJson(key: string, value: unknown, options?: { readonly ttlMs?: number | undefined }): Promise<void> {
    await this.set(key, bytesOf(jsonText(value, 'value', 'ERR_MAP_LIMIT')), options);
  }

  /** Resolves with false when the key does not exist. */
  async delete(key: string): Promise<boolean> {
    return parseMixed(await this.#ask({ do: 'delete', map: this.name, key })).head === true;
  }

  /** Returns all entries, or those whose keys begin with `prefix`. Rejects if their keys and values exceed 1 MiB. */
  async entries(options: { readonly prefix?: string | undefined } = {}): Promise<[key: string, value: Uint8Array][]> {
    const { prefix = '' } = readOptions('map.entries()', options, { prefix: AS_IS });
    const { head, bytes } = parseMixed(await this.#ask({ do: 'entries', map: this.name, prefix }));
    const lengths = head as [key: string, length: number][];
    const values = piecesOf(
      bytes,
      lengths.map(([, length]) => length),
    );
    return lengths.map(([key], i) => [key, values[i] as Uint8Array]);
  }
}
