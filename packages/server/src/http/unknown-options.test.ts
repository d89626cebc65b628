import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { JSON_HEADERS, type Opened, openHttp } from './http.testing.ts';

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
  ['DELETE /namespaces/seats?prune=true', 'Its parameters are: purge, id.'],
  ['GET /kv/a?consistancy=strong', 'It is called "consistency" here.'],
  ['PUT /namespaces/seats {"consistency":"strong"}', 'It is called "mode" here.'],
  ['PUT /namespaces/seats {"ttl":5}', 'It is called "defaultTtl" here.'],
  ['PUT /namespaces/seats?mode=strong {}', '"mode" in the body'],
  ['PUT /kv/a {"value":1,"consistency":"strong"}', '"consistency" in the query'],
  ['PUT /kv/a {"value":1,"idempotency_key":"k"}', 'the header "Idempotency-Key"'],
  ['PUT /kv/a {"value":1,"overlap":"refuse"}', 'the header "Meridian-Overlap"'],
  ['PUT /kv/a {"value":1,"ttlMs":500}', '"ttl" here. It is a duration in seconds.'],
  ['PUT /kv/a?expiration_ttl=60 {"value":1}', 'It is called "ttl" here.'],
  ['PUT /kv/a?expires_at=1 {"value":1}', '"expiresAt" in the body'],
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

async function warningOf(names: readonly string[]): Promise<string | null> {
  const response = await fetch(`${origin}/kv/a`, { headers: Object.fromEntries(names.map((name) => [name, '1'])) });
  await response.arrayBuffer();
  return response.headers.get('meridian-warning');
}

it('accepts an unknown header, and says so in each response and once in the log', async () => {
  const warning =
    'The header "meridian-consistency" is unknown, and was ignored. Send it as "consistency" in the query.';
  const response = await fetch(`${origin}/kv/a`, {
    method: 'PUT',
    body: 'a',
    headers: { 'Meridian-Consistency': 'strong' },
  });
  expect([response.status, response.headers.get('meridian-warning')]).toEqual([201, warning]);
  expect(await warningOf(['Meridian-Consistency'])).toBe(warning);
  expect(opened.logged.flatMap(({ fields }) => fields.header ?? [])).toEqual(['meridian-consistency']);
});

it('warns of no header that a route has', { tags: 'ci' }, async () => {
  const document = JSON.stringify((await opened.call('GET', '/openapi.json')).json());
  const names = document.match(/(?<="name":")Meridian-[\w-]+/gi) ?? [];
  expect(new Set(names).size).toBeGreaterThan(6);
  expect(await warningOf([...names, 'X-Other'])).toBeNull();
});

it('does not warn of the header with which our own client gets past caches', async () => {
  expect(await warningOf(['Meridian-Nonce'])).toBeNull();
});

it('names only a few of many unknown headers, and shortens them', async () => {
  const warning = await warningOf(Array.from('abcdefgh', (letter) => `Meridian-${letter.repeat(500)}`));
  expect(warning?.match(/"meridian-[a-z]{51}"/g)).toHaveLength(4);
});
