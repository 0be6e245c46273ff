import { sharedState } from '../../core/util/shared-state.ts';

/** How long an exit waits for the engines' threads, ms. They give up earlier, unless they are stuck. */
const EXIT_MS = 2000;

/** Sends what a member still holds. A result is a flag, which the engine's thread sets when it has finished that. */
type SendLast = () => Int32Array | undefined;

const { members, onExit } = sharedState('lastWrites', () => ({ members: new Set<SendLast>(), onExit: finishWrites }));

/** Calls `sendLast` when the process exits, and makes the exit wait for it. Returns a function that undoes this. */
export function sendAtExit(sendLast: SendLast): () => void {
  if (members.add(sendLast).size === 1) process.on('exit', onExit);
  return () => {
    if (members.delete(sendLast) && members.size === 0) process.off('exit', onExit);
  };
}

export function finishWrites(): void {
  const flags = [...members].map((sendLast) => sendLast());
  const endMs = performance.now() + EXIT_MS;
  for (const done of flags) if (done) Atomics.wait(done, 0, 0, endMs - performance.now());
}
