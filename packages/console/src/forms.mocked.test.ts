import type { ReadEntry } from '@meridian/client/api/types';
import { MeridianClient } from '@meridian/client/client';
import * as fc from 'fast-check';
import { toChildArray, type VNode } from 'preact';
import { expect, it, vi } from 'vitest';
import { Connection } from './connection.ts';
import { mounted } from './hooks.testing.ts';
import { Editor } from './keys/editor.tsx';
import { NewKeyForm } from './keys/new-key.tsx';
import { TtlForm } from './keys/ttl.tsx';
import { Login } from './login.tsx';

const PIECES = ['"', '\\', '{', '}', ',', ':', '/', '?', '&', '#', '%', ' ', '\n', 'é', 'null', '1'];
const ODD = [
  ...['', 'NaN', '1e999', '1e308', '-1', '60', '{"n":1e999}', '1,"ttl":5', '60},{"op":"delete"', 'a\r\nb: c'],
  ...(await fc.sample(fc.string({ unit: fc.constantFrom(...PIECES), minLength: 3 }), { seed: 1, numRuns: 20 })),
];

type Element = VNode<Record<string, (event: object) => void>>;

function elementsIn(element: Element): readonly Element[] {
  const children = toChildArray(element.props.children).filter((child) => typeof child === 'object');
  return [element, ...children.flatMap((child) => elementsIn(child as Element))];
}

/** Returns a function that fills in the fields of a form, which it finds by their tags, and submits it. No browser checks them. */
function formOf(component: () => VNode): (fields: Readonly<Record<string, string>>) => Promise<void> {
  vi.stubGlobal('addEventListener', vi.fn()).stubGlobal('removeEventListener', vi.fn());
  const { after } = mounted(() => component() as Element);
  return async (fields) => {
    for (const [tag, value] of Object.entries(fields)) {
      const { props } = elementsIn(await after(0)).find(({ type }) => type === tag) as Element;
      (props.onInput ?? props.onChange)?.({ currentTarget: { value } });
    }
    await after(0);
    (await after(0)).props.onSubmit?.({ preventDefault: () => undefined });
    await after(0);
  };
}

it('takes only a whole number above 0 for a TTL', async () => {
  const onDone = vi.fn();
  const submit = formOf(() => TtlForm({ onDone }));
  for (const input of ODD) await submit({ input, select: 'days' });
  expect(onDone.mock.calls).toEqual([[60 * 86_400]]);
});

it('stays at the login for a text that cannot be a token', async () => {
  const onToken = vi.fn((token: string) => new Connection('http://127.0.0.1', token).client());
  const submit = formOf(() => Login({ failure: undefined, onToken }));
  for (const input of ODD) await submit({ input });
  expect(onToken.mock.calls).toContainEqual(['60']);
  expect(onToken.mock.results.filter(({ type }) => type === 'throw')).toEqual([]);
});

it('creates a key with exactly the JSON or text that was typed, or not at all', async () => {
  const bodies: string[] = [];
  const fetch = async (_url: unknown, sent?: RequestInit) => {
    bodies.push(sent?.body as string);
    return new Response(null, { status: 403 });
  };
  const client = new MeridianClient({ endpoint: 'http://127.0.0.1', fetch });
  const submit = formOf(() => NewKeyForm({ client, onCreated: () => undefined }));
  const key = 'a","ttl":5,"b":"\n';
  for (const textarea of ODD) await submit({ input: key, textarea });
  const json = ['1e999', '1e308', '-1', '60', '{"n":1e999}'];
  const asText = (text: string) =>
    `"${Buffer.from(text).toString('base64')}","encoding":"base64","contentType":"text/plain; charset=utf-8"`;
  const values = ODD.flatMap((text) => (json.includes(text) ? text : /^\s*["{[]/.test(text) ? [] : asText(text)));
  expect(bodies).toEqual(values.map((value) => `{"key":${JSON.stringify(key)},"value":${value}}`));
});

it('saves exactly the JSON that was typed, or nothing', () => {
  const saved: string[] = [];
  const props = { entry: { value: 1 } as ReadEntry, isOutdated: false, isSaving: false, onDraft: () => undefined };
  for (const draft of ODD) {
    const form = Editor({ ...props, draft, onSave: (bytes) => saved.push(Buffer.from(bytes).toString()) }) as Element;
    form.props.onSubmit?.({ preventDefault: () => undefined });
  }
  expect(saved).toEqual(['1e999', '1e308', '-1', '60', '{"n":1e999}']);
});
