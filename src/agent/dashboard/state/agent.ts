import { signal } from '@preact/signals';
import { type Change, NO_TOKENS, type Snapshot } from '../../view/messages.ts';
import type { Source } from './follow.ts';

const SAVED = 'hearsay-token';
/**
 * The WebSocket subprotocol of viewers. A second subprotocol carries the token, because a browser cannot set headers on
 * a WebSocket.
 */
const PROTOCOL = 'hearsay';

/** Why the page asks for a token; '' when it does not. */
export const wantsToken = signal('');

/** An error response, with the agent's message. */
export class AgentRefusal extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** Stores the token until the window is closed. Returns false for text that a browser cannot send in a header. */
export function useToken(token: string): boolean {
  const [odd] = /[^ -~\xa0-\xff]/u.exec(token) ?? [];
  if (odd === undefined) sessionStorage.setItem(SAVED, token.trim().replace(/^Bearer +/i, ''));
  wantsToken.value = odd === undefined ? '' : `A token cannot contain the character ${odd}. Enter it again.`;
  return odd === undefined;
}

/**
 * Sends a request to the agent. If the agent refuses, it rejects with the agent's message, and asks the user for a
 * token if one is needed.
 */
export async function ask<T>(path: string, init: RequestInit = {}): Promise<T> {
  const token = sessionStorage.getItem(SAVED);
  const headers = token ? { authorization: `Bearer ${token}` } : {};
  const response = await fetch(`v1/hearsay/${path}`, { ...init, headers });
  if (response.ok) return (await response.json()) as T;
  const words = (await response.text()).trim().slice(0, 400) || `It answered ${response.status}.`;
  // Ask for a token only if the rejected one is still the saved one. The user may have entered a new one meanwhile.
  if (response.status === 401 && token === sessionStorage.getItem(SAVED))
    wantsToken.value ||= whyToken(words, token !== null);
  throw new AgentRefusal(response.status, words);
}

/** The agent's own message is written for a program's author. */
function whyToken(refusal: string, wasSent: boolean): string {
  if (refusal.includes(NO_TOKENS)) return refusal;
  return wasSent ? 'This token is not valid, or no longer. Enter another.' : 'Enter one to see the cluster.';
}

export const source: Source = {
  snapshot: () => ask<Snapshot>('snapshot'),
  open(heard, closed) {
    const url = new URL('v1/hearsay/live', document.baseURI);
    url.protocol = url.protocol === 'https:' ? 'wss:' : 'ws:';
    const token = sessionStorage.getItem(SAVED);
    const socket = new WebSocket(url, token ? [PROTOCOL, `token.${base64url(token)}`] : [PROTOCOL]);
    socket.onmessage = ({ data }) => heard(JSON.parse(data as string) as Change);
    socket.onclose = closed;
    return () => {
      socket.onmessage = socket.onclose = null;
      socket.close();
    };
  },
};

function base64url(text: string): string {
  const bytes = String.fromCharCode(...new TextEncoder().encode(text));
  return btoa(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}
