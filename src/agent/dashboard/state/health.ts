import type { Summary } from '../../view/messages.ts';
import { age, many, num } from '../text.ts';
import { SILENCE_MS } from './follow.ts';
import type { Counts } from './members.ts';

/** A part of the headline, and how it is coloured. */
export interface Phrase {
  readonly text: string;
  readonly tone?: 'bad' | 'warn';
}

/** A problem that affects more than this share of the members counts as a problem of the whole cluster. */
const MANY = 0.01;

/** Maximum number of conditions that the headline names. */
const NAMED_MAX = 3;

/** What the headline is derived from. */
export interface Health
  extends Pick<
    Summary,
    'agreement' | 'isJoining' | 'lostZones' | 'downServices' | 'degradedServices' | 'shardProblems' | 'programProblems'
  > {
  readonly counts: Counts;
  /** How long nothing was heard from the agent. */
  readonly silentMs: number;
  readonly isAlone?: boolean;
  /** The name of the agent, if it has left. */
  readonly leftAgent?: string | undefined;
}

interface Condition {
  readonly tone: 'bad' | 'warn';
  /** True when the condition concerns only some members, so the headline goes on to say whether the others agree. */
  readonly hasOthers?: boolean;
  /** Returns the sentence for the headline if the condition applies, and a falsy value if it does not. */
  test(health: Health): string | false | undefined;
}

const total = ({ alive, suspected, failed }: Counts): number => alive + suspected + failed;

function servicesHave({ count, names }: NonNullable<Health['downServices']>): string {
  return `${count > 2 ? many(count, 'service') : names.join(' and ')} ${count === 1 ? 'has' : 'have'}`;
}

function programSentence({ count, first }: NonNullable<Health['programProblems']>): string {
  const [one, other] = first.map(({ text }) => text);
  return count === 1 ? `${one}.` : `${one}, and ${count === 2 ? other : `there are ${num(count - 1)} more problems`}.`;
}

function shardSentence({ count, texts, arePast }: NonNullable<Health['shardProblems']>): string {
  if (count <= 2) return `${texts.join(', and ')}.`;
  return arePast ? `${num(count)} sets of shards have lost state.` : `Shards have ${num(count)} problems.`;
}

/** The problems that the headline can report, the most urgent first. A cluster with none of them is healthy. */
const CONDITIONS: readonly Condition[] = [
  {
    tone: 'bad',
    test: ({ downServices: down }) => down && `${servicesHave(down)} no passing instance.`,
  },
  { tone: 'bad', test: ({ shardProblems: problems }) => problems && !problems.arePast && shardSentence(problems) },
  { tone: 'warn', test: ({ leftAgent }) => leftAgent && `${leftAgent} has left the cluster.` },
  {
    tone: 'bad',
    hasOthers: true,
    test: ({ counts }) =>
      counts.failed > total(counts) * MANY &&
      `${num(counts.failed)} of ${many(total(counts), 'member')} ${counts.failed === 1 ? 'has' : 'have'} failed.`,
  },
  {
    tone: 'warn',
    hasOthers: true,
    test: ({ counts }) =>
      counts.suspected > total(counts) * MANY && `${many(counts.suspected, 'member does', 'members do')} not answer.`,
  },
  {
    tone: 'warn',
    hasOthers: true,
    test: ({ lostZones }) => lostZones && `Nobody here reaches ${lostZones.join(', ')}.`,
  },
  { tone: 'warn', test: ({ programProblems: problems }) => problems && programSentence(problems) },
  { tone: 'warn', test: ({ degradedServices: some }) => some && `${servicesHave(some)} a failing instance.` },
  {
    tone: 'warn',
    test: ({ shardProblems: problems }) => problems?.arePast && `Shards work again, but ${shardSentence(problems)}`,
  },
];

/** Builds the headline, which answers two questions: is the cluster healthy, and do all members agree? */
export function headline(health: Health): readonly Phrase[] {
  const { counts, agreement, silentMs, isAlone } = health;
  if (silentMs >= SILENCE_MS) return [{ text: `Last heard ${age(silentMs)} ago.`, tone: 'warn' }];
  const differ = agreement !== undefined && agreement.behind.length > 0;
  // Claim agreement only if most members have answered, because a few answers say nothing about the silent ones.
  const isKnown = differ || (agreement !== undefined && 2 * agreement.answered > agreement.asked);
  const holding = CONDITIONS.filter(({ test }) => test(health)).slice(0, NAMED_MAX);
  const phrases = holding.map(({ tone, test }, i) => ({ tone, text: `${i > 0 ? ' ' : ''}${test(health)}` }));
  if (holding[0]?.hasOthers && isKnown && counts.alive >= 2) {
    const others = { text: differ ? ' Not all others agree.' : ' The others agree.' };
    const at = holding.findLastIndex(({ hasOthers }) => hasOthers) + 1;
    return [...phrases.slice(0, at), others, ...phrases.slice(at)];
  }
  if (holding.length > 0) return differ ? [...phrases, { text: ' Not everybody agrees.', tone: 'warn' }] : phrases;
  if (health.isJoining) return [{ text: 'This agent is still looking for its cluster.', tone: 'warn' }];
  if (isAlone) return [{ text: 'This member is alone.' }];
  if (!isKnown) return [{ text: 'Healthy.' }];
  if (differ) return [{ text: 'Healthy, but ' }, { text: 'not everybody agrees.', tone: 'warn' }];
  return [{ text: 'Healthy, and everybody agrees.' }];
}
