import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { isIntegerWithin } from '../../../core/util/numbers.ts';
import { AS_IS, NUMBER, readOptions } from '../../../core/util/options.ts';
import { chooseByKey } from '../../../core/util/rendezvous.ts';
import type { Tags } from '../../../core/wire/tags.ts';
import type { Member } from '../../members/member.ts';
import { withTags } from '../operations/zones.ts';
import type { Leavers } from './leavers.ts';

/** Options of `cluster.owners()`. */
export interface OwnersOptions {
  /** Only members with these tags: `{ role: 'cache' }`. Default: all. */
  readonly tag?: Tags | undefined;
  /**
   * Chooses the owners only among members that offer an instance of this service; draining instances do not count. The
   * first owner is then consistent with `upstream(service).pick({ key })`: it is the member that runs the picked
   * instance.
   */
  readonly service?: string | undefined;
  /** Number of members that are responsible for the key. Default 1. */
  readonly copies?: number | undefined;
}

/** The parts of a Cluster that choose owners. */
interface OwnersCluster {
  members(): readonly Member[];
  member(name: string): Member | undefined;
  registry(): { upstream(name: string): { ranked(key: string): readonly { readonly member: string }[] } };
}

/** The members that rendezvous hashing chooses for a key. Throws ERR_ARGUMENT_INVALID. */
export function chooseOwners(
  cluster: OwnersCluster,
  leavers: Leavers,
  key: string,
  options: OwnersOptions,
): readonly Member[] {
  const { tag, service, copies = 1 } = readOptions('owners()', options, { tag: AS_IS, service: AS_IS, copies: NUMBER });
  if (typeof key !== 'string') throw invalidArgument(`key: expected a text, got ${typeof key}`);
  if (!isIntegerWithin(copies, 1, 1000))
    throw invalidArgument(`copies: expected a whole number from 1 to 1000, got ${String(copies)}`);
  if (service === undefined)
    return leavers.choose(withTags(cluster.members(), tag), (members) =>
      chooseByKey(key, members, ({ name }) => name, copies),
    );
  const names = new Set(
    cluster
      .registry()
      .upstream(service)
      .ranked(key)
      .map(({ member }) => member),
  );
  const ranked = [...names].flatMap((name) => cluster.member(name) ?? []);
  return leavers.choose(withTags(ranked, tag), (members) => members.slice(0, copies));
}
