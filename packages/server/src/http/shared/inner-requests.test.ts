import type { IncomingMessage } from 'node:http';
import * as fc from 'fast-check';
import fastify from 'fastify';
import { expect, it } from 'vitest';
import { parseQuery } from '../request/validators.ts';
import { basePathOf, parseInnerRequests, toPlainRequest } from './inner-requests.ts';

const OUTER = { headers: { host: 'a', authorization: 'Bearer outer', cookie: 'c' } } as IncomingMessage;
const parse = (list: unknown) => parseInnerRequests(Buffer.from(JSON.stringify(list)));

it.each([
  ['/kv/batch', '/kv/'],
  ['/namespaces/shop/kv/batch', '/namespaces/shop/kv/'],
  ['/namespaces/shop/transaction', '/namespaces/shop/transaction'],
  ['/kv/batch?consistency=strong', undefined],
  ['/result-of/kv/batch', undefined],
  ['/admin/transaction', undefined],
])('the inner requests of %s go to %s', (url, basePath) => expect(basePathOf(url)).toBe(basePath));

it('accepts only a bounded list of requests', async () => {
  const request = ['GET', 'a', {}];
  expect(parse(Array(64).fill(request))).toHaveLength(64);
  for (const list of [[], Array(65).fill(request), {}, [['GET', 'a']], [['GET', 'a', null]], [['PUT', 'a', {}, 1]]])
    expect(parse(list)).toBeUndefined();
  expect(parseInnerRequests(Buffer.from('[["GET","\xff",{}]]', 'latin1'))).toBeUndefined();
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => void parse(value)?.map((one) => toPlainRequest(OUTER, '/kv/', one, true))),
  );
});

it('takes the identity from the outer request alone', () => {
  const request = toPlainRequest(OUTER, '/kv/', ['POST', 'a?method=PUT', { 'if-match': '*' }, '"é"'], true);
  expect(request).toMatchObject({ method: 'PUT', url: '/kv/a', body: Buffer.from('"é"') });
  expect(request?.headers).toEqual({
    host: 'a',
    authorization: 'Bearer outer',
    'if-match': '*',
    'content-length': '4',
  });
});

it.each<Record<string, unknown>>([
  { authorization: 'Bearer other' },
  { 'x-forwarded-for': '10.0.0.1' },
  { 'content-encoding': 'gzip' },
  JSON.parse('{"__proto__":"x"}'),
  { accept: 'a\r\nb' },
  { accept: ' a' },
  { accept: ['a'] },
  { 'meridian-session': 'x'.repeat(17_000) },
])('does not run a request with the headers %#', (headers) => {
  expect(toPlainRequest(OUTER, '/kv/', ['GET', 'a', headers as Record<string, string>], true)).toBeUndefined();
});

it('lets no target reach a listing, a prefix deletion, a batch or a long poll, as the router sees it', async () => {
  const app = fastify({ routerOptions: { ignoreTrailingSlash: true, querystringParser: parseQuery } });
  for (const url of ['/kv/', '/kv/*', '/kv/batch']) {
    const method =
      url === '/kv/batch' ? ['POST'] : ['GET', 'PUT', 'PATCH', 'DELETE', ...(url === '/kv/' ? ['POST'] : [])];
    app.route({ url, method, handler: () => url });
  }
  const PARTS = [
    '',
    'a',
    '-',
    '/',
    '?',
    '#',
    ';',
    '&',
    '%2F',
    'batch',
    '%62atch',
    'key=',
    'method=DELETE',
    'wait=1s',
    '%77ait',
  ];
  const target = fc.array(fc.constantFrom(...PARTS), { maxLength: 5 }).map((parts) => parts.join(''));
  let allowed = 0;
  await fc.assert(
    fc.property(fc.constantFrom('GET', 'POST', 'DELETE'), target, fc.boolean(), (sent, text, allowsOverrides) => {
      const request = toPlainRequest(OUTER, '/kv/', [sent, text, {}], allowsOverrides);
      if (!request) return;
      allowed += 1;
      const { method, url } = request;
      const { params, searchParams } = app.findRoute({ method: method as 'GET', url }) ?? { params: { '*': 'none' } };
      expect(Boolean(params['*'])).toBe(method !== 'POST');
      if (method === 'POST') expect(url).toMatch(/^\/kv\/(\?|$)/);
      if (method === 'GET') expect(searchParams ?? {}).not.toHaveProperty('wait');
    }),
    { numRuns: 3_000 },
  );
  expect(allowed).toBeGreaterThan(500);
});
