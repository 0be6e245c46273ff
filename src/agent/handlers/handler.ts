import { shownCommand } from '../../cluster/seeds/shown-command.ts';

/** The member events that a handler can subscribe to, with Serf's names. */
const MEMBER_EVENTS = ['member-join', 'member-leave', 'member-failed', 'member-update', 'member-reap'] as const;
export type MemberEvent = (typeof MEMBER_EVENTS)[number];

/** A script, and when it runs. */
export interface Handler {
  /** The handler as it was configured, to recognize it after a reload. */
  readonly text: string;
  /** The handler as logs and reports show it. */
  readonly shown: string;
  readonly script: string;
  /** Whether the script runs for this event. `name` is the name of a user event. */
  wants(event: MemberEvent | 'user', name?: string): boolean;
}

const KNOWN: readonly string[] = [...MEMBER_EVENTS, 'user', '*'];
export const HANDLER_MEANING = `"script" or "event,event=script" with the events ${MEMBER_EVENTS.join(', ')}, user, user:NAME and *`;

/** Normalizes the letter case of an event. The name of a user event keeps its case. */
function toEvent(word: string): string {
  return word.trim().replace(/^[^:]*/, (event) => event.toLowerCase());
}

/**
 * Reads a handler in Serf's syntax: `script`, `member-join,member-leave=script`, `user:deploy=script`. Throws
 * an Error that says what is wrong.
 */
export function parseHandler(text: string): Handler {
  const at = text.indexOf('=');
  const events = at < 0 ? ['*'] : text.slice(0, at).split(',').map(toEvent);
  const script = text.slice(at + 1).trim();
  if (script === '') throw new Error(`handler "${text}": it names no script; expected ${HANDLER_MEANING}`);
  for (const event of events) {
    if (KNOWN.includes(event) || event.startsWith('user:')) continue;
    const hint = at > 0 && /^\w+$/.test(event) ? `; if that is a part of the script, write "*=${text}"` : '';
    throw new Error(`handler "${text}": there is no event "${event}"${hint}; expected ${HANDLER_MEANING}`);
  }
  return {
    text,
    shown: text.slice(0, at + 1) + shownCommand(script),
    script,
    wants: (event, name) => events.some((one) => one === '*' || one === event || one === `${event}:${name}`),
  };
}
