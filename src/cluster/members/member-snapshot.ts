import type { MemberInfo } from '../../core/protocol/base/types.ts';
import { BOOLEAN, readOptions } from '../../core/util/options.ts';
import { isLiving, type Member, toMember } from './member.ts';

/** Converts a list of rows to public Member objects. */
export class MemberSnapshot {
  readonly #selfName: string;
  readonly #converted: (() => void) | undefined;
  #infos: readonly MemberInfo[] = [];
  #all: readonly Member[] = [];
  #living: readonly Member[] = [];

  /** `converted` is called after each conversion. */
  constructor(selfName: string, converted?: () => void) {
    this.#converted = converted;
    this.#selfName = selfName;
  }

  /**
   * Converts `infos` to the result of members(options). The conversion is cached until a different `infos` array is
   * passed. With `all`, the cached array itself is returned, and otherwise a copy.
   */
  of(infos: readonly MemberInfo[], options: { readonly all?: boolean | undefined }): readonly Member[] {
    const { all } = readOptions('members()', options, { all: BOOLEAN });
    if (infos !== this.#infos) this.#convert(infos);
    return all ? this.#all : this.#living.slice();
  }

  #convert(infos: readonly MemberInfo[]): void {
    this.#infos = infos;
    this.#all = infos.map((info) => toMember(info, this.#selfName));
    this.#living = this.#all.filter(isLiving);
    this.#converted?.();
  }
}
