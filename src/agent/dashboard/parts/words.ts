import type { LiveEvent, LiveEventKind, StateLetter, Suspicion } from '../../view/messages.ts';
import type { Members } from '../state/members.ts';
import type { Picture } from '../state/picture.ts';
import { age, many, short } from '../text.ts';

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
