import type { MemberInfo } from '../../protocol/base/types.ts';
import { BOOLEAN, readOptions } from '../../util/options.ts';
import { isLiving, type Member, toMember } from './member.ts';

/** Converts a list of rows to public Member objects. */
export class MemberSnapshot {
  readonly #selfName: string;
  #infos: readonly MemberInfo[] = [];
  #all: readonly Member[] = [];
  #living: readonly Member[] = [];

  constructor(selfName: string) {
    this.#selfName = selfName;
  }

  /** What members() returns for its options. With `all` it is the same array for the same `infos`. */
  of(infos: readonly MemberInfo[], options: { readonly all?: boolean }): readonly Member[] {
    const { all } = readOptions('members()', options, { all: BOOLEAN });
    if (infos !== this.#infos) this.#convert(infos);
    return all ? this.#all : this.#living.slice();
  }

  #convert(infos: readonly MemberInfo[]): void {
    const all: Member[] = [];
    const living: Member[] = [];
    for (let i = 0; i < infos.length; i++) {
      const member = toMember(infos[i] as MemberInfo, this.#selfName);
      all.push(member);
      if (isLiving(member)) living.push(member);
    }
    this.#infos = infos;
    this.#all = all;
    this.#living = living;
  }
}
