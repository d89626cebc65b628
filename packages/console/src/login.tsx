import { isBearerToken } from '@meridian/client/token';
import type { VNode } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';

interface LoginProps {
  /** Whether the node has refused a token. */
  readonly isRefused: boolean;
  readonly onToken: (token: string) => void;
}

export function Login({ isRefused, onToken }: LoginProps): VNode {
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
      <h2>This cluster asks who you are</h2>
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
      {text !== '' && !isBearerToken(text) && <p class="failure">Enter one token, and nothing else.</p>}
      {isRefused && <p class="failure">The node does not accept this token.</p>}
      <p class="buttons">
        <button type="submit" class="main">
          Continue
        </button>
      </p>
      <p class="hint">The page forgets the token when you close or reload it.</p>
    </form>
  );
}
