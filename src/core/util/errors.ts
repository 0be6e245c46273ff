import { shareInstances } from './shared-state.ts';
import type { WARNING_CODES } from './warning-codes.ts';

/**
 * Every error that hearsay throws or reports has one of these codes. The codes are stable, so programs may
 * compare them. docs/errors.md explains each; a test compares the two lists.
 */
export const ERROR_CODES = [
  'ERR_CONFIG_INVALID',
  'ERR_ARGUMENT_INVALID',
  'ERR_BACKEND_UNAVAILABLE',
  'ERR_ARENA_INVALID',
  'ERR_META_TOO_LARGE',
  'ERR_MESSAGE_TOO_LARGE',
  'ERR_BROADCAST_TOO_LARGE',
  'ERR_SEND_QUEUE_FULL',
  'ERR_KEY_INVALID',
  'ERR_KEY_NOT_FOUND',
  'ERR_KEY_IN_USE',
  'ERR_ENCRYPTION_OFF',
  'ERR_NAME_CONFLICT',
  'ERR_STREAM_FAILED',
  'ERR_STREAM_TIMEOUT',
  'ERR_JOIN_FAILED',
  'ERR_RESOLVE_FAILED',
  'ERR_BIND_FAILED',
  'ERR_MEMBER_UNKNOWN',
  'ERR_TOPIC_UNSUPPORTED',
  'ERR_TOPIC_LIMIT',
  'ERR_LAYER_UNKNOWN',
  'ERR_LEAF_UNABLE',
  'ERR_CLUSTER_STOPPED',
  'ERR_WORKER_FAILED',
  'ERR_WORKER_FILE_MISSING',
  'ERR_TRANSPORT_FAILED',
  'ERR_TIMEOUT',
  'ERR_LAYER_FAILED',
  'ERR_MAP_LIMIT',
  'ERR_MAP_CLOSED',
  'ERR_MAP_UNAVAILABLE',
  'ERR_MAP_INCOMPLETE',
  'ERR_SERVICE_UNAVAILABLE',
  'ERR_SHARD_UNAVAILABLE',
  'ERR_STATE_LOST',
  'ERR_MESSAGES_LOST',
  'ERR_OUTCOME_UNKNOWN',
  'ERR_ANSWER_FAILED',
  'ERR_CALL_REFUSED',
  'ERR_METHOD_UNKNOWN',
  'ERR_MAILBOX_FULL',
  'ERR_CALL_CYCLE',
  'ERR_STATE_VERSION',
  'ERR_STORE_FAILED',
  'ERR_SNAPSHOT_INVALID',
  'ERR_SNAPSHOT_FAILED',
  'ERR_ABORTED',
  'ERR_NO_WORKER',
] as const;

/** The `code` of a HearsayError. docs/errors.md explains each. */
export type ErrorCode = (typeof ERROR_CODES)[number];

export type WarningCode = (typeof WARNING_CODES)[number];

/** The one error class of the library. `code` is stable, `message` is for people and says what to do. */
export class HearsayError extends Error {
  /** Identifies the error. Match on this, not on the message (docs/errors.md). */
  readonly code: ErrorCode;
  /** In an error of flush(), or of publish() with `confirm`: the members that have not confirmed the messages. */
  declare readonly members?: readonly string[];

  /** `options.cause` is the underlying error, if there is one. */
  constructor(code: ErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.name = 'HearsayError';
    this.code = code;
  }
}
shareInstances(HearsayError, 'HearsayError');
