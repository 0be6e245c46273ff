import type { ComponentChildren } from 'preact';
import type { Suspicion } from '../../view/messages.ts';
import { RETRY_MS, useAnswer } from './answer.tsx';
import { endOf, reporter } from './words.ts';

/**
 * Two members' reports of a failure refer to the same failure if their times differ by less than this, ms. Their clocks
 * may differ.
 */
const SAME_MS = 60_000;

interface AccountProps {
  readonly suspicion: Suspicion;
  /** Other members report only their latest suspicion, which does not explain an earlier one. */
  readonly isLatest: boolean;
  /** The members that were asked for `suspicion`, in order. */
  readonly asked?: readonly string[];
  children(suspicion: Suspicion): ComponentChildren;
}

/**
 * Shows the best account of a suspicion. If the agent has only been told of the death, it is fetched from the member
 * that reported it, and so on back to the member that declared it.
 */
export function Account({ asked = [], ...props }: AccountProps) {
  const by = reporter(props.suspicion);
  if (by !== undefined && props.isLatest && !asked.includes(by))
    return <Hearsay {...props} asked={[...asked, by]} by={by} />;
  return (
    <>
      {props.children(props.suspicion)}
      {asked.length > 0 && <p class="small soft">This is what {asked.at(-1)} saw.</p>}
    </>
  );
}

function Hearsay({ by, ...props }: AccountProps & { readonly by: string }) {
  const { id, name, startedAt } = props.suspicion;
  const path = `suspicions/${encodeURIComponent(name)}?at=${encodeURIComponent(by)}`;
  const { value } = useAnswer<Suspicion | null>(path, (answer) => (answer ? 0 : RETRY_MS), startedAt);
  // Check the time, because that member's latest suspicion may not be the one that we heard of.
  if (value?.outcome === 'failed' && Math.abs(endOf(value) - startedAt) < SAME_MS)
    // On the agent's clock, that suspicion ended when the agent heard of the death.
    return <Account {...props} suspicion={{ ...value, id, startedAt: value.startedAt + startedAt - endOf(value) }} />;
  return (
    <>
      {props.children(props.suspicion)}
      {value !== undefined && <p class="small soft">{by} does not answer, or has no record of the suspicion.</p>}
    </>
  );
}
