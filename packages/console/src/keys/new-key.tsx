// The form for creating a key.

import type { MeridianClient } from '@meridian/client/client';
import { parseExact } from '@meridian/client/exact-json';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { failureText } from '../failure.ts';
import { findJsonProblem } from './value-text.ts';

interface NewKeyProps {
  readonly client: MeridianClient;
  /** The initial key name in the form. */
  readonly name?: string;
  readonly onCreated: (key: string) => void;
}

export function NewKeyForm({ client, name = '', onCreated }: NewKeyProps): VNode {
  const [key, setKey] = useState(name);
  const [text, setText] = useState('');
  const [ttl, setTtl] = useState('');
  const [type, setType] = useState('JSON or text');
  const [failure, setFailure] = useState('');
  const create = async (): Promise<void> => {
    // What begins like JSON is probably meant as JSON, so its mistakes are reported.
    const isJson = type === 'JSON or text' && (/^\s*[[{"]/.test(text) || findJsonProblem(text) === undefined);
    const problem = isJson ? findJsonProblem(text) : undefined;
    if (problem !== undefined) {
      setFailure(`${problem}. To store it as it is, choose the type Text.`);
      return;
    }
    const options = ttl === '' ? {} : { ttlSeconds: Number(ttl) };
    await (isJson
      ? client.create(key, parseExact(text), options)
      : client.createRaw(key, new TextEncoder().encode(text), 'text/plain; charset=utf-8', options)
    ).then(
      () => onCreated(key),
      (error: unknown) => setFailure(failureText(error)),
    );
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        void create();
      }}
    >
      <h2>New key</h2>
      <label>
        Key
        <input
          value={key}
          required
          spellcheck={false}
          autocomplete="off"
          onInput={({ currentTarget }) => setKey(currentTarget.value)}
        />
      </label>
      <label>
        Type
        <select value={type} onChange={({ currentTarget }) => setType(currentTarget.value)}>
          <option>JSON or text</option>
          <option>Text</option>
        </select>
      </label>
      <textarea
        aria-label="Value"
        rows={8}
        spellcheck={false}
        value={text}
        onInput={({ currentTarget }) => setText(currentTarget.value)}
      />
      <label>
        TTL in seconds
        <input
          type="number"
          min={1}
          placeholder="the namespace's default"
          value={ttl}
          onInput={({ currentTarget }) => setTtl(currentTarget.value)}
        />
      </label>
      {failure !== '' && <p class="failure">{failure}</p>}
      <p class="buttons">
        <button type="submit" class="main">
          Create
        </button>
      </p>
    </form>
  );
}
