/** The texts about shards that the CLI and the dashboard share. */

/** The answer of /v1/hearsay/shards for one name. */
export interface ShardsSummary {
  readonly name: string;
  readonly isSingleton: boolean;
  readonly count: number;
  readonly isSettled: boolean;
  readonly unavailable: number;
  readonly hosts: readonly ShardHostSummary[];
  readonly losses?: readonly { readonly host: string; readonly count: number; readonly hasFailed?: boolean }[];
  /** The calls of the last 30 to 60 s, those of them that failed, and the actors in memory. */
  readonly activity?: { readonly calls: number; readonly errors: number; readonly actors: number };
}

export interface ShardHostSummary {
  readonly name: string;
  readonly state: keyof typeof HOST_STATES;
  readonly standby?: keyof typeof HOST_STATES;
  readonly storeError?: string;
  readonly alarmProblem?: string;
  readonly open: readonly number[];
  readonly moving: readonly { readonly id: number; readonly phase: string; readonly target: string }[];
}

const HOST_STATES = {
  serving: 'serving',
  draining: 'draining',
  noQuorum: 'no quorum',
  mismatched: 'other count or store',
  silent: 'no answer',
  warming: 'warming up',
  failing: 'gain fails',
} as const;

const HANDOFF_PHASES = ['closing', 'packed', 'offered'];
const WAITING: Readonly<Record<string, string>> = { packed: 'not open' };
/** Maximum number of items, such as `12 to web-2`, that movesOf() lists for one host. */
const MOVES_SHOWN = 3;
/** Failing calls are a problem from this share and this number on. */
const ERRORS_MIN = { share: 0.05, count: 5 } as const;

export function shardCount(count: number): string {
  return `${count} ${count === 1 ? 'shard' : 'shards'}`;
}

export function kindOf({ isSingleton, count }: ShardsSummary): string {
  return isSingleton ? 'singleton' : shardCount(count);
}

export function conditionOf(summary: ShardsSummary): string {
  const { isSettled, unavailable, hosts } = summary;
  if (unavailable === 0 && storeErrorsOf(summary).length > 0) return 'store fails';
  if (isSettled) return summary.losses ? 'settled, state lost' : 'settled';
  if (unavailable > 0) return `${unavailable} unavailable`;
  return hosts.length > 0 ? 'not settled' : 'no host';
}

export function stateOf({ state, standby, storeError }: ShardHostSummary): string {
  if (state === 'serving' && storeError !== undefined) return 'store fails';
  return HOST_STATES[state === 'serving' ? (standby ?? state) : state];
}

/**
 * Describes what one member holds of each set of shards that it hosts, for example `['carts', '90 of 256 shards,
 * draining']`.
 */
export function holdingsOf(all: readonly ShardsSummary[], member: string): [name: string, text: string][] {
  return all.flatMap(({ name, isSingleton, count, hosts }): [string, string][] => {
    const host = hosts.find((one) => one.name === member);
    if (!host) return [];
    const { length } = host.open;
    const held = isSingleton
      ? `singleton, ${length > 0 ? 'owner' : 'not the owner'}`
      : `${length} of ${shardCount(count)}`;
    const state = stateOf(host);
    return [[name, state === 'serving' ? held : `${held}, ${state}`]];
  });
}

/**
 * The number of unavailable shards, not counting those in a handoff to a serving host. Every deploy has such handoffs
 * for a moment.
 */
export function ownerless({ unavailable, hosts }: ShardsSummary): number {
  const receivers = new Set(hosts.filter((host) => stateOf(host) === 'serving').map(({ name }) => name));
  const inHandoff = new Set<number>();
  for (const { name, state, moving } of hosts) {
    if (state !== 'serving' && state !== 'draining') continue;
    for (const { id, phase, target } of moving)
      if (HANDOFF_PHASES.includes(phase) && target !== name && receivers.has(target)) inHandoff.add(id);
  }
  for (const { open } of hosts) for (const id of open) inHandoff.delete(id);
  return unavailable - inHandoff.size;
}

/**
 * Lists the problems of a set of shards. Any problem is in the dashboard's headline, and makes `hearsay shards` exit
 * with 1.
 */
export function problemsOf(summary: ShardsSummary): string[] {
  return [...currentProblemsOf(summary), ...(summary.losses ? [`${summary.name} has lost state`] : [])];
}

/** The problems that go on, unlike a loss of state. They turn the headline red. */
export function currentProblemsOf(summary: ShardsSummary): string[] {
  const { name, isSingleton } = summary;
  const unavailable = ownerless(summary);
  const lack = isSingleton ? 'no owner' : `${shardCount(unavailable)} unavailable`;
  const { length } = storeErrorsOf(summary);
  return [
    ...(length > 0 ? [`${name} has a failing store on ${length} ${length === 1 ? 'host' : 'hosts'}`] : []),
    ...(unavailable > 0 ? [`${name} has ${lack}`] : []),
    ...(alarmProblemsOf(summary).length > 0 ? [`${name} has failing or overdue alarms`] : []),
    ...(hasFailingCalls(summary) ? [`${name} fails ${errorPercent(summary)} % of its calls`] : []),
  ];
}

export function hasFailingCalls({ activity }: ShardsSummary): boolean {
  return activity !== undefined && activity.errors >= Math.max(ERRORS_MIN.count, ERRORS_MIN.share * activity.calls);
}

function errorPercent({ activity }: ShardsSummary): number {
  return activity?.errors ? Math.round((100 * activity.errors) / Math.max(activity.calls, activity.errors)) : 0;
}

/** Such as `100 actors in memory; 20 of 40 recent calls failed (50 %)`. '' when there is nothing to say. */
export function activityOf(summary: ShardsSummary): string {
  const { calls = 0, errors = 0, actors = 0 } = summary.activity ?? {};
  return [
    ...(actors > 0 ? [`${actors} ${actors === 1 ? 'actor' : 'actors'} in memory`] : []),
    ...(calls > 0 ? [`${errors} of ${calls} recent calls failed (${errorPercent(summary)} %)`] : []),
  ].join('; ');
}

export function storeErrorsOf({ hosts }: Pick<ShardsSummary, 'hosts'>): string[] {
  return hosts.flatMap(({ name, storeError }) =>
    storeError === undefined ? [] : `${name} cannot use its store: ${storeError}`,
  );
}

function alarmProblemsOf({ hosts }: ShardsSummary): string[] {
  return hosts.flatMap(({ name, alarmProblem }) => (alarmProblem === undefined ? [] : `on ${name}, ${alarmProblem}`));
}

/** The details of failing stores and alarms, and of lost state. */
export function faultsOf(summary: ShardsSummary): string[] {
  const { losses = [] } = summary;
  const lost = losses.map(({ host, count, hasFailed }) =>
    hasFailed
      ? `${host} has failed, and the actors of its ${shardCount(count)} are lost`
      : `${host} has discarded the state of ${shardCount(count)}`,
  );
  return [...storeErrorsOf(summary), ...alarmProblemsOf(summary), ...lost];
}

/** Describes a host's moving shards, such as `12 to web-2, 1 opening`. */
export function movesOf({ name, moving }: ShardHostSummary): string {
  const counts = new Map<string, number>();
  for (const { phase, target } of moving) {
    const text =
      phase === 'doubt' ? 'in doubt' : target === name || target === '' ? (WAITING[phase] ?? phase) : `to ${target}`;
    counts.set(text, (counts.get(text) ?? 0) + 1);
  }
  const groups = [...counts].sort((a, b) => b[1] - a[1]);
  const others = groups.slice(MOVES_SHOWN).reduce((sum, [, count]) => sum + count, 0);
  const shown = groups.slice(0, MOVES_SHOWN).map(([text, count]) => `${count} ${text}`);
  return [...shown, ...(others > 0 ? [`${others} more`] : [])].join(', ');
}
