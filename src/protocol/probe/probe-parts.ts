import type { Sequences } from '../base/sequences.ts';
import type { MajorityPolls } from '../membership/majority-poll.ts';
import type { Membership } from '../membership/membership.ts';
import type { DirectUpdates } from '../packets/direct-updates.ts';
import type { Outbox } from '../packets/outbox.ts';
import type { Context } from '../table/context.ts';
import type { ProbePace } from './probe-pace.ts';

/** The common parameters of all classes that send pings and judge the answers. */
export interface ProbeParts {
  readonly context: Context;
  readonly membership: Membership;
  readonly outbox: Outbox;
  readonly sequences: Sequences;
  readonly direct: DirectUpdates;
  readonly polls: MajorityPolls;
  readonly pace: ProbePace;
}
