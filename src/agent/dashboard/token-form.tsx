import { useSignal } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { useToken, wantsToken } from './state/agent.ts';

/** Asks for the token that the agent wants. */
export function TokenForm({ onDone }: { onDone(): void }) {
  const token = useSignal('');
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => field.current?.focus(), []);
  return (
    <form
      class="blank"
      onSubmit={(event) => {
        event.preventDefault();
        if (useToken(token.value)) onDone();
      }}
    >
      <h2>The agent asks for a token</h2>
      <p role="status">{wantsToken.value}</p>
      <p class="token">
        <label for="token">Token</label>
        <input
          id="token"
          ref={field}
          type="password"
          autocomplete="off"
          required
          value={token.value}
          onInput={({ currentTarget }) => {
            token.value = currentTarget.value;
          }}
        />
        <button type="submit" class="action">
          Sign in
        </button>
      </p>
      <p class="soft">
        Its tokens are in the file that <code>--http-tokens</code> names. This page forgets yours when you close it.
      </p>
    </form>
  );
}
