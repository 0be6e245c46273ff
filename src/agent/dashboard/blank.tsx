import { useSignal } from '@preact/signals';
import { useToken, wantsToken } from './state/agent.ts';
import { trouble } from './state/live.ts';
import type { Picture } from './state/picture.ts';

/** Shown until the first member list has arrived. */
export function Loading() {
  if (trouble.value)
    return (
      <div class="blank">
        <h2>The agent does not answer this page</h2>
        <p>{trouble.value}</p>
        <p class="soft">Trying again.</p>
      </div>
    );
  return (
    <div class="blank">
      <h2>Reading the list of members …</h2>
      <p class="soft">This takes less than a second.</p>
    </div>
  );
}

/** Shown when the agent knows no other member. */
export function Alone({ picture: { agent } }: { readonly picture: Picture }) {
  return (
    <div class="blank">
      <h2>Start another member and tell it where this one is</h2>
      <p>
        <code>hearsay agent --join {agent.address}</code>
      </p>
      <p class="soft">It appears here as soon as it has joined.</p>
    </div>
  );
}

/** Asks for the token that the agent wants. It is kept until the window is closed. */
export function TokenForm({ onDone }: { onDone(): void }) {
  const token = useSignal('');
  return (
    <form
      class="blank"
      onSubmit={(event) => {
        event.preventDefault();
        if (useToken(token.value)) onDone();
      }}
    >
      <h2>The agent asks for a token</h2>
      <p>{wantsToken.value}</p>
      <p>
        <label>
          Token{' '}
          <input
            class="search"
            type="password"
            autocomplete="off"
            value={token.value}
            onInput={({ currentTarget }) => {
              token.value = currentTarget.value;
            }}
          />
        </label>{' '}
        <button type="submit" class="link">
          Use it
        </button>
      </p>
    </form>
  );
}
