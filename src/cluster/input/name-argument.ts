import type { Member } from '../members/member.ts';
import { targetArgument } from './arguments.ts';

interface Members {
  member(name: string): Member | undefined;
  members(options: { readonly all: boolean }): readonly Member[];
}

/** The name of a member that is given as an object, a name or an address. */
export function nameArgument(cluster: Members, field: string, member: Member | string): string {
  const target = targetArgument(field, member);
  const found = cluster.member(target) ?? cluster.members({ all: true }).find(({ address }) => address === target);
  return found?.name ?? target;
}
