import { expect } from 'vitest';
import { get, post, put } from '../requests.ts';

const withWriteId = (id: string) => ({ Accept: `application/json;write-id=${id}` });

/** What was new in this release. */
export const HTTP_PROGRAM: Readonly<Record<string, (url: string) => Promise<void>>> = {
  'asks for the result of a write, which applies nothing': async (url) => {
    const increment = (prefix: string) =>
      post(`${url}${prefix}/kv/looked-up?method=PATCH`, { increment: 2 }, withWriteId('lookedup.0.1.7'));
    await increment('');
    const result = await increment('/result-of');
    expect([result.body.value, result.headers.get('meridian-replayed')]).toEqual([2, '1']);
    const unknown = await post(
      `${url}/result-of/kv/looked-up?method=PATCH`,
      { increment: 3 },
      withWriteId('neversent.0.1.7'),
    );
    expect([unknown.status, unknown.headers.get('meridian-replayed')]).toEqual([504, null]);
    expect((await get(`${url}/kv/looked-up`)).body.value).toBe(2);
  },

  'sends an automatic batch where the node offers it, as the client does': async (url) => {
    const written = await put(`${url}/kv/combined`, { value: 1 }, withWriteId('combined.0.1.7'));
    expect(written.headers.get('meridian-batching')).toBe('1');
    const batch = { automatic: true, operations: [{ op: 'get', key: 'combined' }] };
    const { body } = await post(`${url}/kv/batch`, batch);
    expect(body.results).toMatchObject([
      { status: 200, value: 1, etag: written.headers.get('etag')?.replaceAll('"', '') },
    ]);
    await put(`${url}/namespaces/uncombined`, { mode: 'strong' });
    expect((await post(`${url}/namespaces/uncombined/kv/batch`, batch)).status).toBe(400);
  },

  'probes whether a node has its data, and counts its records': async (url) => {
    expect((await get(`${url}/health/ready?data`)).status).toBe(200);
    expect((await get(`${url}/health/`)).body).toMatchObject({ store: { records: expect.any(Number) } });
  },
};
