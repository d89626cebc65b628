import { expect } from 'vitest';
import { get, JSON_BODY, put, send } from '../requests.ts';

/** What was new in this release. */
export const HTTP_PROGRAM: Readonly<Record<string, (url: string) => Promise<void>>> = {
  'has a write refused that would make a sibling in its region': async (url) => {
    const seat = `${url}/kv/overlapped`;
    await put(seat, { value: 'free' });
    const headers = { 'Meridian-Context': (await get(seat)).body.context as string, 'Meridian-Overlap': 'refuse' };
    expect((await put(seat, { value: 'ada' }, headers)).status).toBe(200);
    expect(await put(seat, { value: 'bob' }, headers)).toMatchObject({
      status: 412,
      body: { code: 'CONDITION_FAILED' },
    });
  },

  'deletes only what the context in its body has seen': async (url) => {
    const memo = `${url}/kv/partly-deleted`;
    await put(memo, { value: 'seen' });
    const { context } = (await get(memo)).body;
    await put(memo, { value: 'unseen' });
    expect((await send('DELETE', memo, JSON_BODY, JSON.stringify({ context }))).status).toBeLessThan(300);
    expect((await get(memo)).body.value).toBe('unseen');
  },
};
