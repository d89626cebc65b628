// The login form, shown when the node requires a token.

import { isBearerToken } from '@meridian/core/base/bearer-token';
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { failureText, needsToken } from './failure.ts';

interface LoginProps {
  /** Why the previous token did not work. */
  readonly failure: unknown;
  readonly onToken: (token: string) => void;
}

export function Login({ failure, onToken }: LoginProps): VNode {
  const [token, setToken] = useState('');
  const input = useRef<HTMLInputElement>(null);
  const text = token.trim();
  useEffect(() => input.current?.focus(), []);
  return (
    <form
      class="login"
      onSubmit={(event) => {
        event.preventDefault();
        if (isBearerToken(text)) onToken(text);
      }}
    >
      <h2>Authentication required</h2>
      <label>
        API token or JWT
        <input
          ref={input}
          type="password"
          autocomplete="off"
          value={token}
          onInput={({ currentTarget }) => setToken(currentTarget.value)}
        />
      </label>
      {text !== '' && !isBearerToken(text) && <p class="failure">Enter a single token, without other text.</p>}
      {failure !== undefined && (
        <p class="failure">
          {needsToken(failure)
            ? 'The node rejected this token.'
            : `This token could not be checked. ${failureText(failure)}`}
        </p>
      )}
      <p class="buttons">
        <button type="submit" class="main">
          Continue
        </button>
      </p>
      <p class="hint">The token is discarded when you close or reload the page.</p>
    </form>
  );
}
