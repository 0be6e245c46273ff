import type { MemberChange } from '../../../core/protocol/layer.ts';
import { BoundedMap } from '../../../core/util/bounded-map.ts';
import { bytesEqual, bytesOf, concatBytes, fromHex, textOf, toHex } from '../../../core/util/bytes.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { FINGERPRINT_BYTES, fingerprintOf, type Keyring } from '../../../core/wire/keyring.ts';
import { outcomeOf } from './answers.ts';
import { OUTCOME } from './requests.ts';

/** What a member can be asked to do with its keys. The first three are the steps of a rotation, in order. */
export const KEY_STEP = {
  /** Add a key to the keyring. In `add`, `use` and `keep`, the key's bytes follow the step's code. */
  add: 0,
  /** Make the given key the primary key, which encrypts outgoing messages. */
  use: 1,
  /** Keep the given key, and remove all others. */
  keep: 2,
  /** Remove one key. Its fingerprint follows the step's code. */
  remove: 3,
  /**
   * Asks for the fingerprints of all keys, the primary first. If the request's second byte is 1, the answer also lists
   * the failed members: first an all-zero fingerprint as a separator, then each name, preceded by its length (u16).
   */
  list: 4,
} as const;
/**
 * For this long after a step of a key rotation, a member refuses the steps of a rotation to a different key, ms. Two
 * concurrent rotations could leave the members without a common key.
 */
export const ROTATION_MS = 30_000;

/** We remember at most FAILED_MAX failed members, each for FAILED_MS. An answer names at most NAMED_MAX of them. */
const FAILED_MAX = 1024;
const FAILED_MS = 24 * 3600 * 1000;
const NAMED_MAX = 16;

/** A node's keyring and its encryption settings. The fields are named as in the engine's configuration. */
export interface KeyAccess {
  readonly keyring?: Keyring | undefined;
  readonly verifyIncoming?: boolean | undefined;
  readonly verifyOutgoing?: boolean | undefined;
}

/**
 * True when a node accepts and sends only encrypted messages. Key changes require this, because otherwise anybody could
 * give the node a key, or read the new key in transit.
 */
export function isFullyEncrypted({ keyring, verifyIncoming = true, verifyOutgoing = true }: KeyAccess): boolean {
  return (keyring?.size ?? 0) > 0 && verifyIncoming && verifyOutgoing;
}

/** Changes the keys of this node on request of a member that rotates them. */
export class KeySteps {
  readonly #access: KeyAccess;
  #key: Uint8Array | undefined;
  #untilMs = 0;
  /** When each failed member was declared dead, by name, the oldest first. Any later change of it removes the entry. */
  readonly #failedMs = new BoundedMap<string, number>(FAILED_MAX);
  /** True when the program saves the keys. It then answers a key change itself, after it has saved them. */
  isSavedByProgram = false;

  constructor(access: KeyAccess) {
    this.#access = access;
  }

  /**
   * Records which members have failed. The member table cannot provide this: it forgets a failed member long before we
   * stop trying to reconnect to it, and until then the member may come back with its old keys.
   */
  noteMember(nowMs: number, name: string, change: MemberChange): void {
    this.#failedMs.delete(name);
    if (change !== 'dead') return;
    this.#failedMs.set(name, nowMs);
  }

  /**
   * Performs the KEY_STEP in `data` and returns the answer. Returns undefined when the program will answer instead (see
   * `isSavedByProgram`).
   */
  handleStep(nowMs: number, data: Uint8Array): Uint8Array | undefined {
    const { keyring } = this.#access;
    if (keyring === undefined || !isFullyEncrypted(this.#access))
      return outcomeOf(OUTCOME.unable, bytesOf('takes or sends messages without encryption'));
    const step = data[0] as number;
    if (step === KEY_STEP.list) {
      const fingerprints = keyring.keys.map((key) => fromHex(fingerprintOf(key)));
      return outcomeOf(OUTCOME.answer, concatBytes([...fingerprints, ...(data[1] === 1 ? this.#failed(nowMs) : [])]));
    }
    const key = data.slice(1);
    if (step !== KEY_STEP.remove && this.#key && !bytesEqual(this.#key, key) && nowMs < this.#untilMs)
      return outcomeOf(OUTCOME.error, bytesOf('another key change is running, or was interrupted less than 30 s ago'));
    try {
      follow(keyring, step, key);
    } catch (error) {
      if (!(error instanceof HearsayError)) throw error;
      return outcomeOf(OUTCOME.error, bytesOf(error.message));
    }
    // `keep` and `remove` complete a key change, so clear `#key`: a change to a different key may then begin at once.
    this.#key = step === KEY_STEP.keep || step === KEY_STEP.remove ? undefined : key;
    this.#untilMs = nowMs + ROTATION_MS;
    // Forget the failed members: they have only old keys, so they cannot come back.
    if (step === KEY_STEP.keep) this.#failedMs.clear();
    return this.isSavedByProgram ? undefined : outcomeOf(OUTCOME.answer, new Uint8Array(0));
  }

  #failed(nowMs: number): Uint8Array[] {
    const recent = [...this.#failedMs].filter(([, atMs]) => nowMs - atMs < FAILED_MS).slice(-NAMED_MAX);
    const names = recent.map(([name]) => bytesOf(name));
    const fields = names.flatMap((name) => [Uint8Array.of(name.length & 255, name.length >>> 8), name]);
    return [new Uint8Array(FINGERPRINT_BYTES), ...fields];
  }
}

/** Reads the answer to the step `list`. */
export function parseKeyList(answer: Uint8Array): { readonly fingerprints: string[]; readonly failed: string[] } {
  const list = { fingerprints: [] as string[], failed: [] as string[] };
  let at = 0;
  while (at + FINGERPRINT_BYTES <= answer.length) {
    const fingerprint = answer.subarray(at, at + FINGERPRINT_BYTES);
    at += FINGERPRINT_BYTES;
    if (fingerprint.every((byte) => byte === 0)) break;
    list.fingerprints.push(toHex(fingerprint));
  }
  while (at + 2 <= answer.length && list.failed.length < NAMED_MAX) {
    const end = at + 2 + ((answer[at] as number) | ((answer[at + 1] as number) << 8));
    list.failed.push(textOf(answer.subarray(at + 2, end)));
    at = end;
  }
  return list;
}

function follow(keyring: Keyring, step: number, key: Uint8Array): void {
  if (step === KEY_STEP.add) keyring.add(key);
  else if (step === KEY_STEP.use) keyring.use(key);
  else if (step === KEY_STEP.remove) {
    const found = keyring.find(toHex(key));
    if (found) keyring.remove(found);
  } else {
    const { primary } = keyring;
    if (!primary || !bytesEqual(primary, key)) {
      throw new HearsayError('ERR_KEY_IN_USE', 'key: this member encrypts with another one');
    }
    for (const other of keyring.keys.slice(1)) keyring.remove(other);
  }
}
