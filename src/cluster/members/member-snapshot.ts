import type { MemberInfo } from '../../protocol/base/types.ts';
import { type Member, toMember } from './member.ts';

/** Converts rows to public Member objects. A new object is made only when its row has changed. */
export class MemberSnapshot {
  readonly #selfName: string;
  readonly #made = new WeakMap<MemberInfo, Member>();
  #infos: readonly MemberInfo[] = [];
  #members: readonly Member[] = [];
  /** The same by name, once somebody has asked for one. */
  #byName: ReadonlyMap<string, Member> | undefined;

  constructor(selfName: string) {
    this.#selfName = selfName;
  }

  /** Returns the same array for the same `infos`. */
  of(infos: readonly MemberInfo[]): readonly Member[] {
    if (infos !== this.#infos) {
      const [before, known] = [this.#infos, this.#members];
      this.#infos = infos;
      this.#byName = undefined;
      // Most are where they were the last time.
      this.#members = infos.map((info, i) => (info === before[i] ? (known[i] as Member) : this.#member(info)));
    }
    return this.#members;
  }

  /** The member of this name among `infos`. */
  named(infos: readonly MemberInfo[], name: string): Member | undefined {
    const members = this.of(infos);
    this.#byName ??= new Map(members.map((member) => [member.name, member]));
    return this.#byName.get(name);
  }

  #member(info: MemberInfo): Member {
    const known = this.#made.get(info);
    if (known) return known;
    const member = toMember(info, this.#selfName);
    this.#made.set(info, member);
    return member;
  }
}
