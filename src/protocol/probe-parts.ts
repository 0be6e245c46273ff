import type { Context } from './context.ts';
import type { CrowdRounds } from './crowd-rounds.ts';
import type { DirectNews } from './direct-news.ts';
import type { Membership } from './membership.ts';
import type { Outbox } from './outbox.ts';
import type { ProbePace } from './probe-pace.ts';
import type { Sequences } from './sequences.ts';

/** The common parameters of all classes that send pings and judge the answers. */
export interface ProbeParts {
  readonly context: Context;
  readonly membership: Membership;
  readonly outbox: Outbox;
  readonly sequences: Sequences;
  readonly direct: DirectNews;
  readonly pace: ProbePace;
  readonly rounds: CrowdRounds;
}
