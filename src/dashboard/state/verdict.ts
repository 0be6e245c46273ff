import type { Agreement, Summary } from '../../agent/view/messages.ts';
import { age, many, num } from '../text.ts';
import { SILENCE_MS } from './follow.ts';
import type { Counts } from './members.ts';

/** A part of the headline, and how it is coloured. */
export interface Phrase {
  readonly text: string;
  readonly tone?: 'bad' | 'warn';
}

/** More than this share of the members is trouble of the whole cluster, not of single members. */
const MANY = 0.01;

/** A service that is down comes before all else, and a cluster that has one is not called healthy. */
export function withServices(phrases: readonly Phrase[], down: Summary['downServices']): readonly Phrase[] {
  if (!down) return phrases;
  const { count, names } = down;
  const who = count > 2 ? many(count, 'service') : names.join(' and ');
  const trouble = phrases.find(({ tone }) => tone !== undefined);
  const rest = trouble ? [{ ...trouble, text: ` ${trouble.text.replace(/^not /, 'Not ')}` }] : [];
  return [{ text: `${who} ${count === 1 ? 'has' : 'have'} no passing instance.`, tone: 'bad' }, ...rest];
}

/**
 * The two answers: is the cluster healthy, and does everybody agree? `silentMs`: how long nothing was heard.
 */
export function headline(
  counts: Counts,
  agreement: Agreement | undefined,
  silentMs: number,
  lostZones?: readonly string[],
): readonly Phrase[] {
  if (silentMs >= SILENCE_MS) return [{ text: `Last heard ${age(silentMs)} ago.`, tone: 'warn' }];
  const { alive, suspected, failed } = counts;
  const all = alive + suspected + failed;
  const differ = agreement !== undefined && agreement.behind.length > 0;
  // A few answers say nothing about the members that are silent.
  const isKnown = differ || (agreement !== undefined && 2 * agreement.answered > agreement.asked);
  const others = alive < 2 || !isKnown ? '' : differ ? ' Not all others agree.' : ' The others agree.';
  if (failed > all * MANY) {
    const text = `${num(failed)} of ${many(all, 'member')} ${failed === 1 ? 'has' : 'have'} failed.`;
    return [{ text, tone: 'bad' }, { text: others }];
  }
  if (suspected > all * MANY)
    return [{ text: `${many(suspected, 'member does', 'members do')} not answer.`, tone: 'warn' }, { text: others }];
  if (lostZones) return [{ text: `Nobody here reaches ${lostZones.join(', ')}.`, tone: 'warn' }, { text: others }];
  if (!isKnown) return [{ text: 'Healthy.' }];
  if (differ) return [{ text: 'Healthy, but ' }, { text: 'not everybody agrees.', tone: 'warn' }];
  return [{ text: 'Healthy, and everybody agrees.' }];
}
