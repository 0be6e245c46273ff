import { STREAM_REFUSED, STREAM_TIMED_OUT } from '../protocol/base/types.ts';
import { REJECT, type RejectCode } from '../wire/constants.ts';

/** Explains to operators why an exchange with another node failed. "It" in these texts is the other node. */

const BY_CODE: Readonly<Record<string, string>> = {
  ECONNRESET: 'it closed the connection',
  EHOSTUNREACH: 'there is no route to it',
  ENETUNREACH: 'there is no route to it',
};

export const NO_ANSWER = 'it closed the connection without an answer, as a node with another `label` does';
const OTHER_KEYS = 'it uses other `keys`';
const ONLY_IT_ENCRYPTS = 'it encrypts, and this node has no `keys`';
export const ONLY_WE_ENCRYPT = 'it does not encrypt, and this node does';

/** The reason for an error of the transport. */
export function whyFailed(error: Error): string {
  const { code: outer = '' } = error as { readonly code?: string };
  const { code = outer } = (error.cause ?? {}) as { readonly code?: string };
  if (code === 'ECONNREFUSED') return STREAM_REFUSED;
  if (code === 'ERR_STREAM_TIMEOUT') return STREAM_TIMED_OUT;
  const known = BY_CODE[code];
  return known ? `${known} (${code})` : error.message;
}

/** The reason why an answer was unreadable. */
export function whyUnreadable(code: RejectCode, text: string, hasKeys: boolean): string {
  if (code === REJECT.notEncrypted) return ONLY_WE_ENCRYPT;
  if (code === REJECT.decryptFailed) return hasKeys ? OTHER_KEYS : ONLY_IT_ENCRYPTS;
  return text;
}

/** True when the two nodes have different keys. */
export function isKeyProblem(why: string): boolean {
  return why === OTHER_KEYS || why === ONLY_IT_ENCRYPTS || why === ONLY_WE_ENCRYPT;
}
