import type {
  AgentInfo,
  LiveEvent,
  LiveEventKind,
  MemberDetails,
  StateLetter,
  Suspicion,
} from '../../view/messages.ts';
import type { Members } from '../state/members.ts';
import type { Picture } from '../state/picture.ts';
import { age, many, moment, short, span } from '../text.ts';

export const STATE_WORDS: Readonly<Record<StateLetter, string>> = {
  a: 'alive',
  s: 'suspected',
  f: 'failed',
  l: 'left',
  b: 'blocked',
  '-': 'forgotten',
};

/** What happened, in two or three words after the name of a member. */
export const SHORT_WORDS: Readonly<Record<LiveEventKind, string>> = {
  joined: 'joined',
  updated: 'changed',
  suspected: 'no answer',
  answered: 'answered',
  failed: 'failed',
  left: 'left',
  blocked: 'event loop blocked',
  unblocked: 'works again',
  conflict: 'name conflict',
  passing: 'check passes',
  warning: 'check warns',
  critical: 'check fails',
  draining: 'instance drained',
  undrained: 'drain undone',
  unavailable: 'shards unavailable',
  available: 'shards available',
  lost: 'state discarded',
  message: 'sent a message',
  log: 'log',
};

const LONG_WORDS: Readonly<Record<LiveEventKind, string>> = {
  joined: 'joined',
  updated: 'changed its address or its tags',
  suspected: 'does not answer',
  answered: 'answered: it is alive after all',
  failed: 'failed',
  left: 'left',
  blocked: 'answers, but its event loop is blocked',
  unblocked: 'works again: its application runs',
  conflict: 'shares its name with another member',
  passing: 'check passes',
  warning: 'check warns',
  critical: 'check fails',
  draining: 'instance out of rotation',
  undrained: 'instance back in rotation',
  unavailable: 'shards without an owner',
  available: 'all shards have an owner again',
  lost: 'discarded state',
  message: 'sent a message',
  log: '',
};

/** Describes an event in words, without the name of the member that it is about. */
export function describeEvent({ kind, text, isPruned }: LiveEvent): string {
  if (isPruned) return 'was pruned after a failure';
  if (kind === 'log') return text ?? '';
  return text === undefined ? LONG_WORDS[kind] : `${LONG_WORDS[kind]}: ${text}`;
}

/** A member in one sentence, without its name. */
export function describeMember(picture: Picture, id: number, now: number): string {
  const [state, trip] = [describeState(picture, id, now), picture.members.trips[id]];
  return state === 'alive' && trip !== undefined ? `alive, about ${short(trip)} ms away` : state;
}

/** A member's state in words, without its round-trip time. */
export function describeState({ members, agent, events }: Picture, id: number, now: number): string {
  const since = age(now - (members.since[id] ?? now));
  switch (members.states[id]) {
    case 's':
      return `has not answered for ${since}`;
    case 'f':
      return `failed ${since} ago`;
    case 'l':
      return `${events.findLast((one) => one.id === id && one.kind === 'left')?.isPruned ? 'was pruned' : 'left'} ${since} ago`;
    case 'b':
      return 'answers, but its event loop is blocked';
    case '-':
      return 'is forgotten';
    default:
      return id === agent.self ? 'alive; this page comes from it' : 'alive';
  }
}

/** A label for a group of members, such as `web-1`, `web-1, web-2` or `8 members of eu-north`. */
export function nameGroup({ names, zones }: Members, ids: readonly number[]): string {
  const different = [...new Set(ids)];
  if (different.length <= 2) return different.map((id) => names[id]).join(', ');
  const zone = zones[different[0] ?? -1];
  return `${many(different.length, 'member')}${zone ? ` of ${zone}` : ''}`;
}

/** How long a suspected member still has to answer, ms. */
export function timeLeft({ startedAt, steps }: Suspicion, now: number): number {
  const last = steps.at(-1);
  return last ? Math.max(0, startedAt + last.afterMs + last.leftMs - now) : 0;
}

/** The members whose probes of the suspect went unanswered. */
export function probers({ steps }: Suspicion): readonly string[] {
  const kinds = ['unanswered', 'suspected', 'confirmed'];
  return steps.filter(({ kind }) => kinds.includes(kind)).map(({ by }) => by);
}

/**
 * Returns the member that told the agent of a death. Returns undefined if the agent itself saw any of the preceding
 * suspicion.
 *
 * The returned member need not be the one that declared the death. If the update arrived through anti-entropy repair,
 * the agent knows only who sent it.
 */
export function reporter(suspicion: Suspicion): string | undefined {
  return probers(suspicion).length === 0 ? suspicion.steps.at(-1)?.by || undefined : undefined;
}

/** The time of a suspicion's last step. */
export function endOf({ startedAt, steps }: Suspicion): number {
  return startedAt + (steps.at(-1)?.afterMs ?? 0);
}

/** When a suspicion has begun or the member was declared dead, and why. */
export function accountOf(suspicion: Suspicion, now: number): string {
  const [what, at] =
    suspicion.outcome === 'failed' ? ['Declared dead', endOf(suspicion)] : ['Suspected', suspicion.startedAt];
  return `${what} at ${moment(at, now)}. ${because(suspicion, now)}`;
}

/** Explains a failure of which the agent has no suspicion any more, or never had one. */
export function accountWithoutTimeline({ since, failure }: MemberDetails, agent: AgentInfo, now: number): string {
  const how = failure ? ` ${failure === 'crashed' ? 'Its process had crashed.' : 'It had stopped answering.'}` : '';
  const why =
    since < agent.startedAt
      ? `That was before ${agent.name} started, so there is no timeline.`
      : 'Its timeline is no longer kept.';
  return `Declared dead at ${moment(since, now)}.${how} ${why}`;
}

/** The answer to "why was it declared dead?", in one sentence or two. */
export function because(suspicion: Suspicion, now: number): string {
  const { name, outcome, steps } = suspicion;
  const who = probers(suspicion);
  const [first = ''] = who;
  const end = steps.at(-1);
  if (who.length === 0) {
    return `${end?.by || 'Another member'} reported ${name} dead. This member heard of that before it suspected anything.`;
  }
  const start = `${who.length === 1 ? first || 'A member' : many(who.length, 'member')} probed ${name} repeatedly and got no answer`;
  const after = span(end?.afterMs ?? 0);
  if (outcome === 'waiting')
    return `${start}. ${name} is declared dead in ${span(timeLeft(suspicion, now))} unless it answers.`;
  if (outcome === 'answered') return `${start}, but ${name} answered ${after} later. It was never declared dead.`;
  if (outcome === 'left') return `${start}. ${after} later it was known that ${name} had left.`;
  if (suspicion.hasCrashed)
    return `The process of ${name} has crashed: ${end?.by || first} saw its connection close, and new ones were refused.`;
  return `${start}, so ${name} was suspected. It then had another ${after} to refute the suspicion, and did not.`;
}
