import { HearsayError } from '../../core/util/errors.ts';
import { shareInstances } from '../../core/util/shared-state.ts';

/**
 * An actor's method throws this error to refuse a call as an ordinary result: the state is unchanged, nothing is
 * logged, and the call rejects with an equal error. Its `code` is ERR_CALL_REFUSED.
 *
 * For example: `throw new CallRefused('too low', { min: lot.min })`.
 */
export class CallRefused extends HearsayError {
  /** Details of the refusal, which the caller receives. They must be serializable as JSON. */
  readonly fields: Readonly<Record<string, unknown>>;

  /** `fields` must be JSON. */
  constructor(message: string, fields: Readonly<Record<string, unknown>> = {}) {
    super('ERR_CALL_REFUSED', message);
    this.name = 'CallRefused';
    this.fields = fields;
  }
}
shareInstances(CallRefused, 'CallRefused');

/** Also recognizes a refusal that has reached this method through a job or a shard, and so has lost its class. */
export function isCallRefused(error: unknown): error is CallRefused {
  return (error as CallRefused | undefined)?.code === 'ERR_CALL_REFUSED';
}
