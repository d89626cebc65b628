import { once } from 'node:events';
import { createServer, type IncomingMessage, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterEach, expect, it } from 'vitest';
import { bodyFor, createReceiverCaller } from './call-receiver.ts';

const never = new AbortController().signal;
let stop = (): void => {};
afterEach(() => stop());

/** Starts a server, and returns its host and port. */
async function listen(response: RequestListener): Promise<string> {
  const server = createServer(response).listen(0, '127.0.0.1');
  await once(server, 'listening');
  stop = () => {
    server.close();
    server.closeAllConnections();
  };
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const failureOf = (calling: Promise<void>): Promise<string> =>
  calling.then(
    () => 'none',
    (error: Error) => `${error.message}${error.cause === undefined ? '' : ' and more'}`,
  );

it('posts a message, and gets without one, with the login of the URL', async () => {
  const asked: [IncomingMessage['method'], string | undefined, string | undefined, string][] = [];
  const host = await listen((request, response) => {
    const { method, url, headers } = request;
    void text(request).then((body) => {
      asked.push([method, url, headers.authorization, body]);
      response.end('ok');
    });
  });
  const call = createReceiverCaller(`http://me:p%40ss@${host}/hook?key=secret`);
  await call(never, { text: 'hello' });
  await call(never);
  const login = `Basic ${btoa('me:p@ss')}`;
  expect(asked).toEqual([
    ['POST', '/hook?key=secret', login, '{"text":"hello"}'],
    ['GET', '/hook?key=secret', login, ''],
  ]);
});

it('gives Google Chat only the text, and other receivers all fields', () => {
  const message = { version: '4', text: 'hello' };
  expect(bodyFor('https://chat.googleapis.com/v1/spaces/A/messages?key=k', message)).toBe('{"text":"hello"}');
  expect(bodyFor('https://chat.example/chat.googleapis.com', message)).toBe(JSON.stringify(message));
});

it('takes a percent sign in a password that begins no escape for itself', async () => {
  let login: string | undefined;
  const host = await listen(({ headers }, response) => {
    login = headers.authorization;
    response.end();
  });
  await createReceiverCaller(`http://me:100%@${host}/`)(never);
  expect(login).toBe(`Basic ${btoa('me:100%')}`);
});

it.each([
  [404, 'the alert receiver responded with HTTP status 404; check its URL and credentials'],
  // `fetch` would follow it with a GET, which has no message.
  [301, 'the alert receiver responded with HTTP status 301; check its URL and credentials'],
])('fails if the response has the status %i', async (status, expected) => {
  const host = await listen((_request, response) => void response.writeHead(status, { location: '/' }).end());
  expect(await failureOf(createReceiverCaller(`http://${host}/secret`)(never, {}))).toBe(expected);
});

it('names neither the URL nor the host if there is no response', async () => {
  const host = await listen(() => {});
  expect(await failureOf(createReceiverCaller(`http://${host}/secret`, 50)(never, {}))).toBe(
    'the alert receiver did not respond in time',
  );
  stop();
  expect(await failureOf(createReceiverCaller(`http://${host}/secret`)(never, {}))).toBe('ECONNREFUSED');
});

it('ends when the node stops', async () => {
  const stopping = new AbortController();
  const host = await listen(() => stopping.abort());
  expect(await failureOf(createReceiverCaller(`http://${host}/`)(stopping.signal, {}))).toBe(
    'the alert receiver cannot be reached',
  );
});
