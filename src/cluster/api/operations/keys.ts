import { BOOLEAN } from '../../../core/util/options.ts';
import { callLayer, type LayerCaller } from '../../../features/layers/call.ts';
import { type Bridge, layerCallerOf } from '../../bridge/bridge.ts';
import type { KeyChangeOptions, KeyRotation, KeySurvey } from '../../bridge/key-rotation.ts';
import { booleanArgument, functionArgument, keyArgument, optionsArgument } from '../../input/arguments.ts';
import type { Requests } from '../calls/requests.ts';

/**
 * The keys of a cluster. A key has 16, 24 or 32 bytes, as an array or as base64. Anything else is refused
 * with ERR_KEY_INVALID.
 */
export class ClusterKeys {
  readonly #call: Bridge['call'];
  readonly #layers: LayerCaller;
  readonly #requests: Pick<Requests, 'keySaver'>;

  /** @internal */
  constructor(call: Bridge['call'], requests: Pick<Requests, 'keySaver'>) {
    this.#call = call;
    this.#layers = layerCallerOf(call);
    this.#requests = requests;
    // Bind these methods, because programs may destructure them.
    for (const name of ['rotate', 'change', 'survey', 'add', 'use', 'remove', 'list', 'onChange'] as const)
      Object.defineProperty(this, name, { value: this[name].bind(this), writable: true, configurable: true });
  }

  /**
   * Gives all members this key and removes their other keys. You must also put the new key into the settings with which
   * members start.
   *
   * The result's `missing` lists the members that could not take the key: those that do not answer, have failed within
   * the last day, or run memberlist or Serf. If there are any, all members keep the old key as well. Call rotate()
   * again, on any member, to resume the rotation.
   *
   * Rejects with ERR_ENCRYPTION_OFF when this node sends or accepts plain messages.
   */
  async rotate(next: Uint8Array | string, options: KeyChangeOptions = {}): Promise<KeyRotation> {
    return this.#call('rotateKeys', keyArgument(next), isForced(options));
  }

  /**
   * Runs one step of a key rotation on all members: `add` makes them accept the key, `use` makes them encrypt with it,
   * and `remove` makes them forget it. For `use` and `remove`, you can pass the key's fingerprint from survey() instead
   * of the key. No member removes a key while any member still encrypts with it.
   */
  async change(
    step: 'add' | 'use' | 'remove',
    key: Uint8Array | string,
    options: KeyChangeOptions = {},
  ): Promise<KeyRotation> {
    const isFingerprint = step !== 'add' && typeof key === 'string' && /^[0-9a-f]{16}$/.test(key);
    return this.#call('changeKeys', step, isFingerprint ? key : keyArgument(key), isForced(options));
  }

  /** Asks the members which keys they have. Returns fingerprints, never keys. */
  survey(): Promise<KeySurvey> {
    return this.#call('surveyKeys');
  }

  /**
   * Makes this node accept another key. To rotate keys manually, call add() on all members, then use() on all, then
   * remove() on all.
   */
  async add(key: Uint8Array | string): Promise<void> {
    await this.#call('addKey', keyArgument(key));
    await this.#requests.keySaver?.();
  }

  /** Makes this node encrypt with this key. It must have been added before. */
  async use(key: Uint8Array | string): Promise<void> {
    await this.#call('useKey', keyArgument(key));
    await this.#requests.keySaver?.();
  }

  /**
   * Makes this node forget a key, but not the primary (ERR_KEY_IN_USE). As in memberlist, an unknown key is
   * no error.
   */
  async remove(key: Uint8Array | string): Promise<void> {
    await this.#call('removeKey', keyArgument(key));
    await this.#requests.keySaver?.();
  }

  /** All keys of this node, the primary first. */
  list(): Promise<readonly Uint8Array[]> {
    return this.#call('keys');
  }

  /**
   * Sets a function that stores this node's keys for its next start. After each change, the function receives the keys,
   * the primary first. The change counts as done at this node once the function has resolved. If it throws, rotate()
   * stops and reports this node. Pass undefined to store nothing.
   */
  async onChange(save: ((keys: readonly Uint8Array[]) => void | Promise<void>) | undefined): Promise<void> {
    const handler = functionArgument('save', save);
    this.#requests.keySaver = handler && (async () => handler(await this.list()));
    await callLayer(this.#layers, 'messages', 'savesKeys', handler !== undefined);
  }
}

function isForced(options: KeyChangeOptions): boolean {
  return booleanArgument('force', optionsArgument(options, { force: BOOLEAN }).force, false);
}
