import { HearsayError } from '../../util/errors.ts';
import { isIntegerWithin } from '../../util/numbers.ts';
import { AS_IS, NUMBER, readOptions } from '../../util/options.ts';
import { chooseByKey } from '../../util/rendezvous.ts';
import type { Tags } from '../../wire/tags.ts';
import type { Member } from '../members/member.ts';
import { withTags } from './zones.ts';

export interface OwnersOptions {
  /** Only members with these tags: `{ role: 'cache' }`. Default: all. */
  readonly tag?: Tags;
  /** Number of members that are responsible for the key. Default 1. */
  readonly copies?: number;
}

/** The members that rendezvous hashing chooses for a key. Throws ERR_ARGUMENT_INVALID. */
export function chooseOwners(members: readonly Member[], key: string, options: OwnersOptions): readonly Member[] {
  const { tag, copies = 1 } = readOptions('owners()', options, { tag: AS_IS, copies: NUMBER });
  if (typeof key !== 'string') throw invalid(`key: expected a text, got ${typeof key}`);
  if (!isIntegerWithin(copies, 1, 1000))
    throw invalid(`copies: expected a whole number from 1 to 1000, got ${String(copies)}`);
  return chooseByKey(key, withTags(members, tag), ({ name }) => name, copies);
}

function invalid(message: string): HearsayError {
  return new HearsayError('ERR_ARGUMENT_INVALID', message);
}
