import { expect } from 'vitest';
import { get, JSON_BODY, put, send } from '../requests.ts';

/** What was new in this release. */
export const HTTP_PROGRAM: Readonly<Record<string, (url: string) => Promise<void>>> = {
  'has a merge refused if the key has changed since its read': async (url) => {
    const seat = `${url}/kv/checked-merge`;
    await put(seat, { value: { holder: 'nobody' } });
    const context = (await get(seat)).body.context as string;
    const headers = { ...JSON_BODY, 'Meridian-Context': context, 'Meridian-Overlap': 'refuse-all' };
    const take = (holder: string) => send('PATCH', seat, headers, JSON.stringify({ merge: { holder } }));
    expect((await take('ada')).status).toBe(200);
    expect(await take('bob')).toMatchObject({ status: 412, body: { code: 'CONDITION_FAILED' } });
  },

  'lists only the keys with conflicts': async (url) => {
    for (const key of ['vote:agreed', 'vote:disputed']) await put(`${url}/kv/${key}`, { value: 'yes' });
    await put(`${url}/kv/vote:disputed`, { value: 'no' }, { 'Meridian-Context': '' });
    expect((await get(`${url}/kv/?prefix=vote:&conflicts=true`)).body.items).toMatchObject([{ key: 'vote:disputed' }]);
  },
};
