// The form for creating a key.

import type { MeridianClient } from '@meridian/client/client';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { failureText } from '../failure.ts';
import { useUnsavedText } from '../unsaved-text.ts';
import { compactJson } from './json-layout.ts';
import { useWrite } from './use-write.ts';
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
  const { run, isWriting, failure } = useWrite();
  const markSaved = useUnsavedText(text !== '');
  const create = async (): Promise<void> => {
    // What begins like JSON is probably meant as JSON, so its mistakes are reported.
    const isJson = type === 'JSON or text' && (/^\s*[[{"]/.test(text) || findJsonProblem(text) === undefined);
    const problem = isJson ? findJsonProblem(text) : undefined;
    if (problem !== undefined) throw new Error(`${problem}. To store it as it is, choose the type Text.`);
    const options = ttl === '' ? {} : { ttlSeconds: Number(ttl) };
    await (isJson
      ? client.createText(key, compactJson(text), options)
      : client.createRaw(key, new TextEncoder().encode(text), 'text/plain; charset=utf-8', options));
    markSaved();
    onCreated(key);
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        run(create);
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
        readOnly={isWriting}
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
      {failure !== undefined && <p class="failure">{failureText(failure)}</p>}
      <p class="buttons">
        <button type="submit" class="main" disabled={isWriting}>
          Create
        </button>
      </p>
    </form>
  );
}
