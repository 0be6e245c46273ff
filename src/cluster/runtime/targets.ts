import type { JoinProblem } from '../../core/driver/seed-watch.ts';
import { isKeyProblem, ONLY_WE_ENCRYPT } from '../../core/driver/stream-problems.ts';
import type { Address } from '../../core/util/address.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { parseAddress } from '../../core/util/parse-address.ts';

/** Parses an address that was given instead of a member's name; returns undefined when the text is not an address. */
export function targetAddress(text: string): Address | undefined {
  try {
    return parseAddress(text);
  } catch {
    return undefined;
  }
}

/** The error for a recipient `to` that is not a member's name, a leaf's name or an address. */
export function unknownTarget(to: string): HearsayError {
  const text = `no member and no leaf is named ${JSON.stringify(to)}, and it is not an "ip:port" either`;
  return new HearsayError('ERR_MEMBER_UNKNOWN', text);
}

export function noTopics(reason: string): HearsayError {
  return new HearsayError('ERR_TOPIC_UNSUPPORTED', `topic: ${reason}`);
}

export function formatProblems(problems: readonly JoinProblem[]): string {
  return problems.map(({ at, why }) => (at ? `${at}: ${why}` : why)).join('; ');
}

export function joinFailed(seeds: readonly string[], problems: readonly JoinProblem[]): HearsayError {
  const reasons = problems.length > 0 ? formatProblems(problems) : `${seeds.join(', ')}: this is the node itself`;
  return new HearsayError('ERR_JOIN_FAILED', `no seed answered. ${reasons}`);
}

/**
 * For a node that no seed has accepted: throws ERR_JOIN_FAILED when most seeds have other keys. Fewer may be strays,
 * beside seeds of our cluster that are not running yet.
 */
export function assertKeysAccepted(problems: readonly JoinProblem[]): void {
  const refusals = problems.filter(({ why }) => isKeyProblem(why));
  if (2 * refusals.length <= problems.length) return;
  const keys = refusals.every(({ why }) => why === ONLY_WE_ENCRYPT) ? "'none'" : "['<the key of the cluster>']";
  throw new HearsayError(
    'ERR_JOIN_FAILED',
    `keys: the seeds refuse this node. ${formatProblems(refusals)}. To join their cluster, start it with { keys: ${keys} }`,
  );
}
