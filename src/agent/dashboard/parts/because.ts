import type { Suspicion } from '../../view/messages.ts';
import { many, span } from '../text.ts';
import { timeLeft } from './words.ts';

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
