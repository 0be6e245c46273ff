import { batch, computed, signal } from '@preact/signals';
import type { Change } from '../../view/messages.ts';
import { source, wantsToken } from './agent.ts';
import { Follower, SILENCE_MS } from './follow.ts';
import { Picture, picture } from './picture.ts';

/** When the agent was heard last, by the clock of the browser. */
let heardAt = Date.now();
/** How long nothing was heard from the agent, ms. It is updated once a second. */
export const silentMs = signal(0);
/** True when the page's data is stale. */
export const isStale = computed(() => silentMs.value >= SILENCE_MS);
/** True while the page shows what the agent says now. */
export const isLive = computed(() => !isStale.value && !trouble.value && !wantsToken.value);
/**
 * The time by the agent's clock, so that ages are right even if the browser's clock is wrong. It is updated once a
 * second.
 */
export const now = signal(Date.now());
/** Why the agent cannot be reached; '' when it can. */
export const trouble = signal('');

/** The changes that are held back while a pointer is pressed, so that the element under it does not move away. */
let held: Change[] | undefined;
/** A press may never end for the page, as when it opens a context menu. So changes are held at most this long, ms. */
const HELD_MS = 1000;

function heard(at: number): void {
  heardAt = Date.now();
  silentMs.value = 0;
  now.value = at;
  trouble.value = '';
}

function show(change: Change): void {
  batch(() => {
    heard(change.at);
    picture.value = picture.peek()?.after(change);
  });
}

function release(): void {
  const changes = held ?? [];
  held = undefined;
  batch(() => {
    for (const change of changes) show(change);
  });
}

/** Subscribes to the agent's state. Returns a function that unsubscribes. */
export function follow(): () => void {
  const follower = new Follower(source, {
    snapshot(snapshot) {
      held?.splice(0);
      batch(() => {
        wantsToken.value = '';
        heard(snapshot.at);
        picture.value = new Picture(snapshot);
      });
    },
    change(change) {
      if (held) held.push(change);
      else show(change);
    },
    failed(reason) {
      trouble.value = reason;
    },
  });
  return () => follower.end();
}

setInterval(() => {
  batch(() => {
    silentMs.value = Date.now() - heardAt;
    now.value += 1000;
  });
}, 1000);
addEventListener('pointerdown', () => {
  if (held) return;
  const own: Change[] = [];
  held = own;
  setTimeout(() => held === own && release(), HELD_MS);
});
// Release in a timer, so that it happens after the click event, which follows pointerup.
for (const end of ['pointerup', 'pointercancel']) addEventListener(end, () => setTimeout(release));
