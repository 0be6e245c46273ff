import { STATUS } from '../../wire/constants.ts';
import { SERF_VERSIONS } from '../../wire/serf.ts';

const VSN_BYTES = 6;

/**
 * The version check of push/pull (protocol §16). The member table skips individual incompatible members. The whole list
 * is refused only when no living member in it is compatible. Then it comes from another cluster, or we have joined with
 * wrong versions.
 */
export class VersionCheck {
  readonly #own: Uint8Array;
  /** True once a live member is compatible with us. */
  isAccepted = false;
  #incompatible: string | undefined;

  /** `own` holds our lowest, highest and current version: three bytes for the protocol, three for the delegate. */
  constructor(own: Uint8Array) {
    this.#own = own;
  }

  /** Adds a member with its version bytes. Returns false when it is alive and incompatible. */
  add(status: number, theirs: Uint8Array): boolean {
    if (status !== STATUS.alive) return true;
    if (theirs.length >= VSN_BYTES && understandEachOther(this.#own, theirs)) {
      this.isAccepted = true;
      return true;
    }
    this.#incompatible ??= `its members speak ${describe(theirs)}, this node ${describe(this.#own)}${advice(theirs)}`;
    return false;
  }

  /** Why the list is refused; undefined when it is accepted. */
  refusal(): string | undefined {
    return this.isAccepted ? undefined : this.#incompatible;
  }
}

/** True when each side uses a version that the other understands, for the protocol and for the delegate. */
function understandEachOther(a: Uint8Array, b: Uint8Array): boolean {
  return speaks(a, b, 0) && speaks(b, a, 0) && speaks(a, b, 3) && speaks(b, a, 3);
}

/**
 * True when the listener understands the speaker's version. The three bytes of a range are: lowest and
 * highest understood version, and the version in use.
 */
function speaks(speaker: Uint8Array, listener: Uint8Array, range: number): boolean {
  const spoken = speaker[range + 2] as number;
  return spoken >= (listener[range] as number) && spoken <= (listener[range + 1] as number);
}

function advice([, , , min, max]: Uint8Array): string {
  const isSerf = min === SERF_VERSIONS.min && max === SERF_VERSIONS.max;
  return isSerf ? '. To join a pool of Serf or Consul, set `serfPool` (agent: --serf-pool)' : '';
}

function describe(vsn: Uint8Array): string {
  if (vsn.length < VSN_BYTES) return 'no version';
  const [min, max, spoken, delegateMin, delegateMax, delegate] = vsn;
  return `protocol version ${spoken} (${min} to ${max}) and delegate version ${delegate} (${delegateMin} to ${delegateMax})`;
}
