import type { MemberInfo } from '../../protocol/base/types.ts';
import { type Member, toMember } from './member.ts';

/** Converts a list of rows to public Member objects. */
export class MemberSnapshot {
  readonly #selfName: string;
  #infos: readonly MemberInfo[] = [];
  #members: readonly Member[] = [];

  constructor(selfName: string) {
    this.#selfName = selfName;
  }

  /** Returns the same array for the same `infos`. */
  of(infos: readonly MemberInfo[]): readonly Member[] {
    if (infos !== this.#infos) {
      this.#infos = infos;
      this.#members = infos.map((info) => toMember(info, this.#selfName));
    }
    return this.#members;
  }
}
