import { once } from 'node:events';
import { expect, it } from 'vitest';
import { type AnyResponse, startPlainFirst } from './plain-first-server.testing.ts';
import { formatHttpDate, PlainResponse } from './plain-response.ts';

const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';
const LAST = 'GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n';

const headersOf = (body: string) => ['Cache-Control', 'no-store', 'ETag', '"a:b"', 'Content-Length', `${body.length}`];

/** Everything that the server sends, without the time of day. */
async function said(isPlain: boolean, sent: string, respond: (response: AnyResponse) => void): Promise<string> {
  const started = await startPlainFirst(
    (_request, response) => {
      expect(response instanceof PlainResponse).toBe(isPlain);
      respond(response);
    },
    { isPlain: () => isPlain },
  );
  const socket = started.connect();
  let text = '';
  socket.on('data', (part: string) => {
    text += part;
  });
  socket.end(sent);
  await once(socket, 'end');
  await started.stop();
  return text.replace(/Date: [^\r]*/g, 'Date: then');
}

const parted = (status: number, body: string) => (response: AnyResponse) => {
  response.writeHead(status, headersOf(body));
  response.cork();
  for (let at = 0; at < body.length; at += 60_000) response.write(body.slice(at, at + 60_000), 'latin1');
  response.end();
};
const ended = (status: number, body: string) => (response: AnyResponse) => {
  response.writeHead(status, headersOf(body));
  response.end(Buffer.from(body, 'latin1'));
};
const whole = (status: number, body: string) => (response: AnyResponse) =>
  (response as PlainResponse).writeWhole(
    status,
    `Cache-Control: no-store\r\nETag: "a:b"\r\nContent-Length: ${body.length}\r\n`,
    body,
    new Date().toUTCString(),
  );

it.each([
  ['a request', GET],
  ['the last request', LAST],
])('sends the same bytes as Node for %s', async (_name, sent) => {
  for (const status of [200, 201, 204, 304, 404, 503]) {
    for (const body of ['{"a":"\xe9"}', '', 'x'.repeat(100_000)]) {
      const expected = await said(false, sent, ended(status, body));
      expect(expected.startsWith(`HTTP/1.1 ${status} `)).toBe(true);
      expect(await said(true, sent, ended(status, body))).toBe(expected);
      expect(await said(true, sent, whole(status, body))).toBe(expected);
      if (status !== 204 && status !== 304) expect(await said(true, sent, parted(status, body))).toBe(expected);
    }
  }
});

it('knows whether its head was sent, and when everything was sent', async () => {
  const finished: unknown[] = [];
  await said(true, GET, (response) => {
    expect(response.headersSent).toBe(false);
    (response as PlainResponse).on('finish', () => finished.push(response.statusCode));
    whole(201, 'abc')(response);
    expect([response.headersSent, response.writableEnded, response.statusCode]).toEqual([true, true, 201]);
  });
  expect(finished).toEqual([201]);
});

it('writes the same date as `toUTCString`', () => {
  for (const timeMs of [0, 999, 1_000, 1_795_921_200_000, 1_795_921_200_999, 1_795_921_201_000, 1_795_921_200_500])
    expect(formatHttpDate(timeMs)).toBe(new Date(timeMs).toUTCString());
});
