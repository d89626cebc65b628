import { expect } from 'vitest';
import { get, JSON_BODY, put, send } from '../requests.ts';

/** What was new in this release. */
export const HTTP_PROGRAM: Readonly<Record<string, (url: string) => Promise<void>>> = {
  'sets a field to null, and removes another': async (url) => {
    const contact = `${url}/kv/null-field`;
    await put(contact, { value: { name: 'Ada', phone: '123', fax: '456' } });
    const change = JSON.stringify({ merge: { phone: null, fax: '-' }, removeWith: '-' });
    expect((await send('PATCH', contact, JSON_BODY, change)).status).toBe(200);
    expect((await get(contact)).body.value).toEqual({ name: 'Ada', phone: null });
  },

  'is told of a misspelt header': async (url) => {
    const { status, headers } = await put(`${url}/kv/misspelt`, { value: 1 }, { 'Meridian-Contxt': '' });
    expect(status).toBeLessThan(300);
    expect(headers.get('meridian-warning')).toMatch(/meridian-contxt/i);
  },

  'reads the state of a node': async (url) => {
    expect((await get(`${url}/health`)).body.state).toBe('serving');
  },
};
