import * as fc from 'fast-check';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { MeridianError } from '../../../core/src/base/errors.ts';
import { toStandardForm } from '../../../server/src/http/request/proxy-safe-form.ts';
import { renderProblem } from '../../../server/src/http/response/problem.ts';
import { MeridianClient } from '../client.ts';

const OF_A_NODE = { headers: { 'meridian-region': 'us-east' } };
const accepted = () => Response.json({ value: 1, deleted: 1, more: false }, OF_A_NODE);

/** The first lines of the requests that a client sends. */
function recording(respond: (line: string) => Response = accepted) {
  const lines: string[] = [];
  const client = new MeridianClient({
    endpoint: 'http://a',
    fetch: async (input, init) => {
      const { pathname, search } = new URL(input as string);
      lines.push(`${init?.method} ${pathname}${search}`);
      return respond(lines.at(-1) as string);
    },
  });
  return { client, lines };
}

it('sends no PUT and no DELETE', async () => {
  const { client, lines } = recording();
  await client.put('user/7', 1);
  await client.delete('batch', { namespace: 'shop' });
  await client.deletePrefix('a');
  await client.deleteRole('readers');
  expect(lines).toEqual([
    'POST /kv/user/7?method=PUT',
    'POST /namespaces/shop/kv/-?key=batch&method=DELETE',
    'POST /kv/-?prefix=a&limit=1000&key=&method=DELETE',
    'POST /admin/roles/readers?method=DELETE',
  ]);
});

it('names each key so that it arrives, although a proxy decodes the path and tidies it up', async () => {
  const part = fc.constantFrom(...'/ / . .. - a batch % %2F ? & = # + ; \\ é'.split(' '), ' ', '\0', '\n');
  const keys = fc.string({ unit: part, minLength: 1, maxLength: 6 }).filter((key) => key !== '.' && key !== '..');
  await fc.assert(
    fc.property(keys, async (key) => {
      const { client, lines } = recording();
      await Promise.all([client.get(key), client.put(key, 1), client.touch(key, 1), client.delete(key)]);
      const arrived = lines.map((line) => {
        const [method, url = ''] = line.split(' ');
        const sentPath = url.split('?')[0] as string;
        expect(sentPath).not.toMatch(/%2F|%5C|%00|\/\/|\/\.\.?(\/|$)|\/$/);
        const request = { method, url };
        toStandardForm(request);
        return `${request.method} ${decodeURIComponent(request.url)}`;
      });
      expect(arrived.sort()).toEqual(['DELETE', 'GET', 'PATCH', 'PUT'].map((method) => `${method} /kv/${key}`));
    }),
  );
});

describe('with a node that rejects query overrides', () => {
  const rejecting = (line: string) => {
    if (line.startsWith('POST')) return Response.json({ code: 'METHOD_NOT_ALLOWED' }, { status: 405 });
    const unknown = { code: 'INVALID_PARAMETER', parameter: 'key' };
    return line.includes('key=') ? Response.json(unknown, { status: 400 }) : accepted();
  };
  afterEach(() => void vi.useRealTimers());

  it('sends the plain form for a while, and then tries the proxy-safe one again', async () => {
    vi.useFakeTimers({ toFake: ['performance'] });
    const { client, lines } = recording(rejecting);
    await client.put('a/b', 1);
    await client.delete('a//b');
    vi.advanceTimersByTime(10_000);
    await client.get('a//b');
    expect(lines).toEqual([
      'POST /kv/a/b?method=PUT',
      'PUT /kv/a/b',
      'DELETE /kv/a%2F%2Fb',
      'GET /kv/-?key=a%2F%2Fb',
      'GET /kv/a%2F%2Fb',
    ]);
  });

  it.each([400, 412, 502])('does not mistake another response with status %i for its rejection', async (status) => {
    const { client, lines } = recording(() => Response.json({ code: 'INVALID_PARAMETER' }, { status }));
    await expect(client.put('a//b', 1)).rejects.toMatchObject({ status });
    expect(lines).toHaveLength(1);
  });
});

describe('after a 403', () => {
  const forbidden = (body: string) => new Response(body, { status: 403 });
  const [POST, PUT] = ['POST /kv/a?method=PUT', 'PUT /kv/a'];

  it.each(['', '<h1>Forbidden</h1>', '{"message":"Forbidden"}'])(
    'of a gateway (%j), sends plain methods',
    async (body) => {
      const { client, lines } = recording((line) => (line === POST ? forbidden(body) : accepted()));
      await client.put('a', 1);
      await client.put('a', 2);
      expect(lines).toEqual([POST, PUT, PUT]);
    },
  );

  it.each([
    ['of a gateway for both forms', '', [POST, PUT]],
    ['of a node', renderProblem(new MeridianError('FORBIDDEN', 'No.'), 'id'), [POST]],
  ])('%s, keeps the proxy-safe form', async (_title, body, ofEachWrite) => {
    const { client, lines } = recording(() => forbidden(body));
    for (const value of [1, 2]) await expect(client.put('a', value)).rejects.toMatchObject({ status: 403 });
    expect(lines).toEqual([...ofEachWrite, ...ofEachWrite]);
  });
});
