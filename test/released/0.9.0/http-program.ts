import { expect } from 'vitest';
import { get, post, put } from '../requests.ts';

const withWriteId = (id: string) => ({ Accept: `application/json;write-id=${id}` });

/** What was new in this release. */
export const HTTP_PROGRAM: Readonly<Record<string, (url: string) => Promise<void>>> = {
  'retries a strong write with a ticket, as the client does': async (url) => {
    await put(`${url}/namespaces/ticketed`, { mode: 'strong' });
    const key = `${url}/namespaces/ticketed/kv/visits`;
    await put(key, { value: 1 });
    const ticket = (await get(key, withWriteId('0'))).headers.get('meridian-ticket');
    expect(ticket).toMatch(/^\d{1,13}\.\w{1,32}$/);
    for (const id of [`ticketed.0.1.7.${ticket}`, `ticketed.0.1.7.${ticket}.r`])
      expect((await post(`${key}?method=PATCH`, { increment: 2 }, withWriteId(id))).body.value).toBe(3);
    expect((await get(key)).body.value).toBe(3);
  },

  'sends an eventual write to the same node twice': async (url) => {
    const increment = () =>
      post(`${url}/kv/duplicated?method=PATCH`, { increment: 2 }, withWriteId('duplicated.0.1.7'));
    await increment();
    expect((await increment()).body.value).toBe(2);
  },
};
