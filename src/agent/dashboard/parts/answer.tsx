import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { ask } from '../state/agent.ts';
import { errorMessage } from '../text.ts';

export const RETRY_MS = 5000;

/** What the agent answered last, and why it did not answer the last request. */
export interface Answer<T> {
  readonly value: T | undefined;
  /** '' when the last request was answered. */
  readonly trouble: string;
  /** Repeats the request now, without waiting for the next poll. */
  again(): void;
}

/**
 * Fetches a path from the agent. It fetches again after `everyMs` while the page is visible (0 = never), and whenever
 * `cause` changes. The path '' fetches nothing.
 */
export function useAnswer<T>(path: string, everyMs: (value: T) => number, cause?: unknown): Answer<T> {
  const state = useSignal<{ path: string; value?: T; trouble: string }>({ path, trouble: '' });
  const round = useSignal(0);
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isOver = false;
    const next = async (): Promise<void> => {
      let waitMs = RETRY_MS;
      try {
        if (document.visibilityState === 'visible') {
          const value = await ask<T>(path);
          if (isOver) return;
          state.value = { path, value, trouble: '' };
          waitMs = everyMs(value);
        }
      } catch (error) {
        if (isOver) return;
        const old = state.value.path === path ? state.value : {};
        state.value = { ...old, path, trouble: errorMessage(error) };
      }
      if (!isOver && waitMs > 0) timer = setTimeout(next, waitMs);
    };
    if (path) void next();
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [path, cause, round.value]);
  const { value, trouble } = state.value.path === path ? state.value : { trouble: '' };
  return {
    value,
    trouble,
    again: () => {
      round.value++;
    },
  };
}

interface PartProps<T> {
  /** The subject of the error sentence that says what is missing, such as `The list of services`. */
  readonly what: string;
  readonly answer: Answer<T>;
  children(value: T): ComponentChildren;
}

/** Shows the agent's answer, or else what has failed and what happens next. */
export function Part<T>({ what, answer, children }: PartProps<T>) {
  const { value, trouble } = answer;
  return (
    <>
      {trouble && (
        <p class="warn">
          {what} did not come: {trouble.replace(/\.$/, '')}. Trying again in 5 s.
        </p>
      )}
      {value === undefined ? !trouble && <p class="soft">Reading …</p> : children(value)}
    </>
  );
}
