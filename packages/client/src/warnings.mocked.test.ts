// @module-tag ci

import { afterEach, expect, it, vi } from 'vitest';
import type { Schema } from './api/standard-schema.ts';
import type { MeridianClient } from './client.ts';

type Call = (client: MeridianClient) => Promise<unknown>;

const EVENTUAL = { 'meridian-region': 'us-east', etag: '"abc"' };

afterEach(() => vi.restoreAllMocks());

/** Makes a call twice. It loads the client anew, because each warning comes once in a process. */
async function warningsOf(call: Call): Promise<unknown[]> {
  vi.resetModules();
  const { MeridianClient } = await import('./client.ts');
  const warn = vi.spyOn(console, 'warn').mockReturnValue();
  const fetch: typeof globalThis.fetch = async (url, init) => {
    const isStrong = (url as string).includes('/exact/');
    if ((url as string).endsWith('/new') && init?.method === 'GET')
      return Response.json({ code: 'KEY_NOT_FOUND' }, { status: 404 });
    if ((url as string).endsWith('/small')) return Response.json({ key: 'small', value: {} }, { headers: EVENTUAL });
    if ((url as string).endsWith('/split')) {
      const siblings = [{ value: { tag: 'a' } }, { value: { tag: 'b' } }];
      return Response.json({ ...siblings[0], siblings }, { headers: EVENTUAL });
    }
    const results = JSON.stringify([{ status: 200, etag: 'v1.1', ...(isStrong && { version: 1 }) }]);
    const headers = { 'meridian-region': 'us-east', etag: isStrong ? '"v1.1"' : '"abc"' };
    return new Response(`{"key":"k","value":1234567890123456789,"results":${results}}`, { headers });
  };
  const client = new MeridianClient({ endpoint: 'http://a', fetch });
  await call(client);
  await call(client);
  return warn.mock.calls.flat();
}

const strong = { consistency: 'strong' } as const;
const bytes = new Uint8Array(2);

it.each<[string, Call]>([
  ['strong namespace', (client) => client.create('k', 1, strong)],
  ['strong namespace', (client) => client.increment('k', 1, strong)],
  ['strong namespace', (client) => client.batch([{ op: 'increment', key: 'k' }], strong)],
  ['"id" in the value is a bigint', (client) => client.put<{ id: bigint }>('k', { id: 1n })],
  ['is a bigint', (client) => client.merge('k', { id: 1n })],
  ['is a bigint', (client) => client.batch([{ op: 'merge', key: 'k', merge: { id: 1n } }])],
  ['is a bigint', (client) => client.update('new', () => ({ id: 1n }))],
  ['writes the whole value', (client) => client.update('small', () => ({ a: 1 }), { pxat: 4e12 } as object)],
  ['cannot set the type', (client) => client.update('small', () => ({}), { contentType: 'application/ld+json' })],
  ['replaced the loser', (client) => client.update('split', () => ({ tag: 'c' }))],
  ['left siblings', (client) => client.update('split', () => ({ tag: 'a', more: 1 }))],
  ['left siblings', (client) => client.update('split', () => ({ tag: 'c' }), { whole: true })],
  ['rounded', (client) => client.get('k')],
  ['base64', (client) => client.create<Uint8Array>('k', bytes)],
  ['base64', (client) => client.batch([{ op: 'put', key: 'k', value: bytes }])],
  [
    '`tx.get` ignores',
    (client) =>
      client.transaction((tx) => Reflect.apply(tx.get.bind(tx), tx, ['k', { namespace: 'other' }]), { readOnly: true }),
  ],
])('warns once: %s (%#)', async (text, call) => {
  expect(await warningsOf(call)).toEqual([expect.stringContaining(text)]);
});

it('does not warn of calls that do what they seem to', async () => {
  const exact = { ...strong, namespace: 'exact' };
  const warnings = await warningsOf(async (client) => {
    await client.create('k', 1);
    await client.update('small', () => ({ a: null }), { whole: true });
    await client.update('small', () => [1]);
    await client.update('split', () => ({}), { merge: () => ({}) });
    await client.put('k', 1, strong);
    await client.create('k', 1, exact);
    await client.increment('k', 2n ** 60n, exact);
    await client.batch([{ op: 'increment', key: 'k', increment: 1n }], exact);
    await client.putRaw('k', bytes, 'image/png');
    await client.transaction((tx) => Promise.all(['k'].map(tx.get.bind(tx))), { readOnly: true });
  });
  expect(warnings).toEqual([]);
});

function schemaOf(fits: (value: unknown) => boolean): Schema<unknown> {
  const validate = (value: unknown) => (fits(value) ? { value } : { issues: [{ message: 'wrong type' }] });
  const standard = { version: 1, vendor: 'test', validate } as const;
  return { '~standard': standard };
}

it('writes with a schema only what the schema can read', async () => {
  await warningsOf(async (client) => {
    const mismatch = { code: 'SCHEMA_MISMATCH' };
    const schema = schemaOf((value) => Object(value).at instanceof Date);
    await expect(client.update('new', () => ({ at: new Date() }), { schema })).rejects.toMatchObject(mismatch);
    await expect(
      client.put('k', new Date(), { schema: schemaOf((value) => value instanceof Date) }),
    ).rejects.toMatchObject(mismatch);
    await expect(
      client.create('k', bytes, { schema: schemaOf((value) => value instanceof Uint8Array) }),
    ).rejects.toMatchObject(mismatch);
    await client.put('k', new Date(), { schema: schemaOf((value) => Date.parse(String(value)) > 0) });
    await client.put('k', 'tea', { schema: schemaOf((value) => value === 'tea'), contentType: 'text/plain' });
  });
});
