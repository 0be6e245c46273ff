import { bytesEqual } from '../../core/util/bytes.ts';
import { decodeTags } from '../../core/wire/tags.ts';
import type { Member } from './member.ts';

/** Shows a change of this node's metadata at once, while it is still on its way to the engine's member table. */
export class OwnMeta {
  #pending: Uint8Array | undefined;

  /** `call` passes `meta` to the engine. */
  async during<T>(meta: Uint8Array, call: Promise<T>): Promise<T> {
    this.#pending = meta;
    try {
      return await call;
    } finally {
      if (this.#pending === meta) this.#pending = undefined;
    }
  }

  shown(member: Member): Member {
    const meta = this.#pending;
    if (!meta || !member.isSelf || bytesEqual(meta, member.meta)) return member;
    return Object.freeze({ ...member, meta, tags: decodeTags(meta) });
  }

  shownIn(members: readonly Member[]): readonly Member[] {
    return this.#pending ? members.map((member) => this.shown(member)) : members;
  }
}
