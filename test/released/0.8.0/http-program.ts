import { expect } from 'vitest';
import { get, post, put, send } from '../requests.ts';

/** What was new in this release. */
export const HTTP_PROGRAM: Readonly<Record<string, (url: string) => Promise<void>>> = {
  'sends the method and the key in the query': async (url) => {
    const key = `${url}/kv/-?key=proxied//key`;
    await post(`${key}&method=PUT`, { value: 1 });
    await post(`${key}&method=PATCH`, { increment: 2 });
    expect((await get(`${url}/kv/proxied%2F%2Fkey`)).body.value).toBe(3);
    await send('POST', `${key}&method=DELETE`);
    expect((await get(key)).status).toBe(404);
  },

  'creates a namespace only if it does not exist': async (url) => {
    const create = () => put(`${url}/namespaces/created-once`, {}, { 'If-None-Match': '*' });
    expect((await create()).status).toBe(201);
    expect((await create()).status).toBe(412);
  },

  'reads a guess, and confirms it with a conditional write': async (url) => {
    await put(`${url}/namespaces/guessed`, { mode: 'strong' });
    const key = `${url}/namespaces/guessed/kv/stock`;
    await put(key, { value: 5 });
    const { headers, body } = await get(key, { 'Meridian-Guess': '1' });
    expect([headers.get('meridian-guess'), body.value]).toEqual([expect.stringMatching(/^[01]$/), 5]);
    expect((await put(key, { value: 4 }, { 'If-Match': headers.get('etag') as string })).status).toBe(200);
  },

  'finds the documentation at the root': async (url) => {
    expect(await get(`${url}/`)).toMatchObject({ status: 200, text: expect.stringContaining('/docs') });
  },
};
