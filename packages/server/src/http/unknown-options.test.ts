import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from './http.testing.ts';
import { findUnknownHeader } from './unknown-headers.ts';

let opened: Opened;
let origin: string;
beforeAll(async () => {
  opened = await openHttp();
  origin = `http://127.0.0.1:${(await opened.http.listen('127.0.0.1', 0)).port}`;
});
afterAll(() => opened.http.stop(0));
beforeEach(() => opened.reset());

it.each([
  ['DELETE /kv/?prefix=cart&dry_run=true', 'It is called "dryRun" here.'],
  ['DELETE /kv/?prefix=cart {"dryRun":true}', '"dryRun" in the query'],
  ['DELETE /kv/?prefix=cart {"dry_run":true}', '"dryRun" in the query'],
  ['DELETE /kv/?prefix=cart {"limit":5}', '"limit" in the query'],
  ['DELETE /kv/a?dryRun=true', 'has no dry run'],
  ['DELETE /kv/a?namespace=staging', '/namespaces/NAME/kv/KEY'],
  ['DELETE /kv/a?if_match=1', 'the header "If-Match"'],
  ['DELETE /namespaces/seats?prune=true', 'Its parameters are: confirm, purge, id.'],
  ['GET /kv/a?consistancy=strong', 'It is called "consistency" here.'],
  ['PUT /namespaces/seats {"consistency":"strong"}', 'It is called "mode" here.'],
  ['PUT /namespaces/seats {"ttl":5}', 'It is called "defaultTtl" here.'],
  ['PUT /namespaces/seats?mode=strong {}', '"mode" in the body.'],
  ['PUT /kv/a {"value":1,"consistency":"strong"}', '"consistency" in the query'],
  ['PUT /kv/a {"value":1,"idempotency_key":"k"}', 'the header "Idempotency-Key"'],
  ['PUT /kv/a {"value":1,"overlap":"refuse"}', 'the header "Meridian-Overlap"'],
  ['PUT /kv/a {"value":1,"ttlMs":500}', '"ttl" here. It is a duration in seconds.'],
  ['PUT /kv/a?expiration_ttl=60 {"value":1}', 'It is called "ttl" here.'],
  ['PUT /kv/a?expires_at=1 {"value":1}', '"expiresAt" in the body, which must then be an application/json'],
  ['PATCH /kv/a?removeWith=- {"merge":{}}', '"removeWith" in the body, which must then be an application/json'],
  ['PUT /kv/a?version=3 {"value":1}', 'Conditions are'],
  ['POST /kv/batch {"operations":[{"op":"delete","key":"a","ifMatch":"v1"}]}', 'in a transaction'],
])('rejects %s, and keeps the guard in its advice', async (request, advice) => {
  const [method = '', url = '', payload] = request.split(' ');
  const response = await opened.call(method, url, payload ? { headers: JSON_HEADERS, payload } : {});
  expect([response.statusCode, response.json().detail]).toEqual([400, expect.stringContaining(advice)]);
  expect(response.json().detail).not.toMatch(/leave/i);
});

it.each(['{}', 'null', '{"dryRun":false}'])('deletes a prefix whose request has the body %s', async (payload) => {
  expect((await opened.call('DELETE', '/kv/?prefix=cart', { headers: JSON_HEADERS, payload })).statusCode).toBe(200);
});

it('reads the context of a DELETE whatever else its body has', async () => {
  await opened.call('PUT', '/kv/a', { headers: JSON_HEADERS, payload: '{"value":1}' });
  const payload = '{"limit":{"a":[1]},"context":"wrong"}';
  expect((await opened.call('DELETE', '/kv/a', { headers: JSON_HEADERS, payload })).statusCode).toBe(400);
});

it('deletes no prefix if a header asks for a dry run', async () => {
  const response = await opened.call('DELETE', '/kv/?prefix=cart', { headers: { 'Meridian-Dry-Run': 'true' } });
  expect([response.statusCode, response.json().detail]).toEqual([
    400,
    expect.stringContaining('"dryRun" in the query'),
  ]);
});

async function readWith(names: readonly string[]): Promise<{ readonly code: string; readonly parameter?: string }> {
  const response = await fetch(`${origin}/kv/a`, { headers: Object.fromEntries(names.map((name) => [name, '1'])) });
  return (await response.json()) as { code: string };
}

it.each([
  ['Meridian-Consistency', 'Send it as "consistency" in the query.'],
  ['Meridian-Namespace', '/namespaces/NAME/kv/KEY'],
  ['Meridian-TTL', '"ttl"'],
  ['Meridian-Other', 'The headers are '],
])('rejects a write with the unknown header %s, also when it is repeated', async (name, advice) => {
  for (let times = 0; times < 2; times++) {
    const response = await fetch(`${origin}/kv/a`, { method: 'PUT', body: 'a', headers: { [name]: 'secret' } });
    const text = await response.text();
    expect(JSON.parse(text)).toMatchObject({
      status: 400,
      code: 'INVALID_PARAMETER',
      parameter: name.toLowerCase(),
      detail: expect.stringContaining(advice),
    });
    expect(text).not.toContain('secret');
  }
  expect(await readWith([])).toMatchObject({ code: 'KEY_NOT_FOUND' });
});

it('knows each header that a route has', { tags: 'ci' }, async () => {
  const document = JSON.stringify((await opened.call('GET', '/openapi.json')).json());
  const names = document.match(/(?<="name":")Meridian-[\w-]+/gi) ?? [];
  expect(new Set(names).size).toBeGreaterThan(6);
  expect(names.filter((name) => findUnknownHeader({ [name.toLowerCase()]: '1' }))).toEqual([]);
});

it("accepts other programs' headers, and the one with which our own client gets past caches", async () => {
  expect(await readWith(['X-Other', 'Meridian-Nonce'])).toMatchObject({ code: 'KEY_NOT_FOUND' });
});

it('names only the first of many unknown headers, and shortens it', async () => {
  const { parameter } = await readWith(Array.from('abcdefgh', (letter) => `Meridian-${letter.repeat(500)}`));
  expect(parameter).toBe(`meridian-${'a'.repeat(51)}`);
});
