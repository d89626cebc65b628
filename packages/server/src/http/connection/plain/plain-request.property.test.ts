import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { type AddressInfo, connect, Socket } from 'node:net';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { PlainRequest, PlainRequestParser } from './plain-request.ts';

/** How Node's parser reads a request, or `undefined` if it rejects the request. */
let server: Server;
let heard: object | undefined;

beforeAll(async () => {
  server = createServer((request, response) => {
    const parts: Buffer[] = [];
    request.on('data', (part: Buffer) => parts.push(part));
    request.on('end', () => {
      const { method, url, headers } = request;
      heard = { method, url, headers: { ...headers }, body: Buffer.concat(parts).toString('latin1') };
      response.end();
    });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
});

afterAll(() => server.close());

async function byNode(sent: Buffer): Promise<object | undefined> {
  heard = undefined;
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  socket.resume().end(sent);
  await once(socket, 'close');
  return heard;
}

function plain(sent: Buffer): object | undefined {
  const request = new PlainRequestParser(new Socket()).read(sent);
  if (!(request instanceof PlainRequest)) return undefined;
  const { method, url, headers, body } = request;
  return { method, url, headers: { ...headers }, body: body.toString('latin1') };
}

const noise = fc.constantFrom(
  '',
  '',
  '',
  '',
  ' ',
  '\t',
  '\r',
  '\n',
  '\0',
  ':',
  ';',
  '\x7f',
  '\x85',
  '\xa0',
  '\xe9',
  'a',
  ',',
);
const mostly = (usual: readonly string[], odd: readonly string[]) =>
  fc.oneof({ weight: 9, arbitrary: fc.constantFrom(...usual) }, { weight: 1, arbitrary: fc.constantFrom(...odd) });

const method = mostly(['GET', 'PUT', 'POST', 'PATCH', 'DELETE'], ['HEAD', 'get', 'patch', 'PUT ', '']);
const target = mostly(['/kv/a', '/kv/%2F?raw', '/'], ['kv/a', 'http://a/kv/b', '/kv/a b', '/kv/\xe9', '*', '']);
const version = mostly(['HTTP/1.1'], ['HTTP/1.0', 'HTTP/1.2', 'HTTP/2.0', 'http/1.1', 'HTTP/1.1 ']);
const name = mostly(
  ['X-Any', 'accept', 'Content-Type', 'Connection', 'If-Match'],
  ['Transfer-Encoding', 'Content-Length', 'Host', 'Expect', '__proto__', 'constructor', 'X Any', ''],
);
const value = mostly(
  ['a', 'text/plain', 'close', '"a:1"', ''],
  ['chunked', '3', '0', 'identity', 'b, c', '100-continue'],
);
const header = fc
  .tuple(name, noise, value, noise)
  .map(([one, before, other, after]) => `${one}${before}: ${other}${after}\r\n`);
const lineEnd = mostly(['\r\n'], ['\n', '\r', '\r\n ']);

const request = fc
  .record({
    line: fc.tuple(method, target, version).map((parts) => parts.join(' ')),
    end: lineEnd,
    headers: fc.array(header, { maxLength: 4 }),
    body: mostly(['', 'abc'], ['GET / HTTP/1.1\r\n\r\n', 'ab']),
    length: mostly(['exact', 'exact', 'none'], ['3', '+3', '0x3', '03', ' 3', '3 ', '3, 3', '-1', '1e1']),
  })
  .map(({ line, end, headers, body, length }) => {
    const said = length === 'exact' ? String(body.length) : length;
    const sized = length === 'none' ? '' : `Content-Length: ${said}\r\n`;
    return Buffer.from(`${line}${end}Host: a\r\n${headers.join('')}${sized}\r\n${body}`, 'latin1');
  });

it('Node reads every plain request in the same way', async () => {
  let plainOnes = 0;
  await fc.assert(
    fc.property(request, async (sent) => {
      const ours = plain(sent);
      if (!ours) return;
      plainOnes++;
      expect(ours).toEqual(await byNode(sent));
    }),
    { numRuns: 1500 },
  );
  expect(plainOnes).toBeGreaterThan(100);
});

it('a plain request can arrive in any parts', () => {
  const sent = Buffer.from('PUT /kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nabcde');
  const headEnd = sent.length - 5;
  for (let cut = 0; cut < sent.length; cut++) {
    const read = new PlainRequestParser(new Socket()).read(sent.subarray(0, cut));
    expect(read).toBe(cut < headEnd ? undefined : sent.length);
  }
});

it.each(['\xa0', '\x85', '\xff'])('the value of a header ends at the same byte as in Node: %j', async (end) => {
  const sent = Buffer.from(`GET /kv/a HTTP/1.1\r\nHost: a\r\nX-Any: a${end}\r\n\r\n`, 'latin1');
  expect(plain(sent) ?? (await byNode(sent))).toEqual(await byNode(sent));
});

it('repeated headers are read correctly from the cache', () => {
  const requests = new PlainRequestParser(new Socket());
  const read = (headers: string) =>
    (requests.read(Buffer.from(`GET /kv/a HTTP/1.1\r\n${headers}\r\n`)) as PlainRequest)?.headers;
  expect(read('')).toBeUndefined();
  expect(read('Host: a\r\nX: 1\r\n')).toEqual({ host: 'a', x: '1' });
  expect(read('Host: a\r\nX: 1\r\n')).toEqual({ host: 'a', x: '1' });
  expect(read('Host: a\r\nX: 2\r\n')).toEqual({ host: 'a', x: '2' });
  expect(read('Host: a\r\nHost: a\r\n')).toBeUndefined();
  expect(read('Host: a\r\nHost: a\r\n')).toBeUndefined();
});

it.each([
  'Transfer-Encoding: chunked\r\nContent-Length: 3',
  'Transfer-Encoding: identity\r\nContent-Length: 3',
  'Expect: 100-continue\r\nContent-Length: 3',
  'Content-Length: 3\r\nContent-Length: 3',
  'Content-Length: 3\r\n folded',
  'Content-Length : 3',
  'Content-Length: 300000',
  'Content-Length: 2',
  'X: 1',
])('is not plain: %j', (headers) => {
  const read = (sent: string) => new PlainRequestParser(new Socket()).read(Buffer.from(sent));
  expect(read(`PUT /kv/a HTTP/1.1\r\nHost: a\r\n${headers}\r\n\r\nabc`)).toBeUndefined();
  expect(read('PUT /kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc')).toBeInstanceOf(PlainRequest);
});

it('joins the lines that several proxies have added, and leaves other repeated headers to Node', () => {
  const read = (name: string) =>
    new PlainRequestParser({} as never).read(
      Buffer.from(`GET / HTTP/1.1\r\nHost: a\r\n${name}: b\r\n${name}: c\r\n\r\n`),
    );
  expect(read('X-Forwarded-For')).toMatchObject({ headers: { 'x-forwarded-for': 'b, c' } });
  expect(read('Authorization')).toBeUndefined();
});
