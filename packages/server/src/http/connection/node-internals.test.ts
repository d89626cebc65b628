import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type RequestListener, type Server, type ServerResponse } from 'node:http';
import {
  type AddressInfo,
  connect,
  createServer as createTcpServer,
  type Server as NetServer,
  type Socket,
} from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls, createServer as createTlsServer } from 'node:tls';
import { afterEach, expect, it } from 'vitest';
import { Authority } from '../../../../../test/support/certificates.ts';
import {
  allowHalfOpen,
  currentResponse,
  incompleteRequest,
  interceptInput,
  onBecomingCurrent,
  replaceClose,
  resumeReading,
  stopInterceptingInput,
  unsentBytes,
} from './node-internals.ts';
import { pause } from './turns.testing.ts';

/** Names of Node that only `node-internals.ts` may use. */
const INTERNALS =
  /_httpMessage|_handle|writeQueueSize|\.parser\b|httpAllowHalfOpen|\._read\(|\.push = |\.destroySoon = |'socket'/;
const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';

const servers: NetServer[] = [];
const sockets: Socket[] = [];

afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await Promise.all(servers.splice(0).map((server) => new Promise((resolve) => server.close(resolve))));
});

/** Connects to a server of Node's own, and gives both ends. */
async function open(server: NetServer): Promise<{ readonly client: Socket; readonly socket: Socket }> {
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = connect({ port: (server.address() as AddressInfo).port, host: '127.0.0.1', allowHalfOpen: true });
  const [socket] = (await once(server, 'connection')) as [Socket];
  sockets.push(client, socket);
  return { client: client.setEncoding('latin1'), socket };
}

/** As `open`, with TLS on both ends. */
async function openTls(): Promise<{ readonly client: Socket; readonly socket: Socket }> {
  const directory = mkdtempSync(join(tmpdir(), 'meridian-internals-'));
  const { certificate, key } = new Authority(directory).issue('node', 'IP:127.0.0.1');
  const tls = createTlsServer({ cert: readFileSync(certificate), key: readFileSync(key) });
  rmSync(directory, { recursive: true });
  const ends = await open(createTcpServer());
  const secured = once(tls, 'secureConnection');
  tls.emit('connection', ends.socket);
  const client = connectTls({ socket: ends.client, rejectUnauthorized: false });
  const [socket] = (await secured) as [Socket];
  return { client: client.setEncoding('latin1'), socket };
}

/** An HTTP server that keeps its responses open until a test ends them. */
function holding(): { readonly server: Server; readonly responses: ServerResponse[] } {
  const responses: ServerResponse[] = [];
  const listener: RequestListener = (_request, response) => responses.push(response);
  return { server: createServer(listener), responses };
}

it('a socket names the response that it sends, and pipelined responses wait for their turn', async () => {
  const { server, responses } = holding();
  const { client, socket } = await open(server);
  expect(currentResponse(socket)).toBeUndefined();
  client.write(GET + GET);
  await expect.poll(() => responses.length).toBe(2);
  const [first, second] = responses as [ServerResponse, ServerResponse];
  expect(Object.hasOwn(socket, '_httpMessage')).toBe(true);
  expect(currentResponse(socket)).toBe(first);
  expect(second.socket).toBeNull();
  const turn = new Promise<void>((resolve) => onBecomingCurrent(second, resolve));
  first.end();
  await turn;
  expect(currentResponse(socket)).toBe(second);
  expect(second.socket).toBe(socket);
  second.end();
  await expect.poll(() => currentResponse(socket)).toBeUndefined();
});

it('the parser names the request whose body is still arriving', async () => {
  const { server, responses } = holding();
  const { client, socket } = await open(server);
  expect(incompleteRequest(socket)).toBeUndefined();
  client.write('PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n1');
  await expect.poll(() => responses.length).toBe(1);
  const { req: request } = responses[0] as ServerResponse;
  expect(incompleteRequest(socket)).toBe(request);
  client.write('2');
  request.resume();
  await once(request, 'end');
  expect(incompleteRequest(socket)).toBeUndefined();
});

it('a client that has closed its side gets its response only where half-open connections are allowed', async () => {
  for (const isAllowed of [false, true]) {
    const { server, responses } = holding();
    expect(server).toHaveProperty('httpAllowHalfOpen', false);
    if (isAllowed) allowHalfOpen(server);
    const { client } = await open(server);
    let received = '';
    client.on('data', (text: string) => {
      received += text;
    });
    client.end('GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n');
    await expect.poll(() => responses.length).toBe(1);
    await pause(20);
    const ended = client.readableEnded ? undefined : once(client, 'end');
    responses[0]?.end('late');
    await ended;
    expect(received.includes('late')).toBe(isAllowed);
  }
});

it('the server closes a connection through the method that can be replaced', async () => {
  const { server, responses } = holding();
  const { client, socket } = await open(server);
  let closes = 0;
  replaceClose(socket, (close) => {
    closes++;
    close();
  });
  client.resume().write(GET);
  await expect.poll(() => responses.length).toBe(1);
  const [response] = responses as [ServerResponse];
  expect(response.shouldKeepAlive).toBe(true);
  response.shouldKeepAlive = false;
  response.end();
  await once(client, 'end');
  expect(closes).toBe(1);
});

it('a socket hands all its input to the method that can be replaced, and stops reading when told to', async () => {
  const { client, socket } = await open(createTcpServer({ allowHalfOpen: true }));
  const parts: (string | null)[] = [];
  interceptInput(socket, (part) => {
    parts.push(part === null ? null : part.toString());
    return parts.length !== 1;
  });
  resumeReading(socket);
  client.write('one');
  await expect.poll(() => parts).toEqual(['one']);
  client.write('two');
  await pause(20);
  expect(parts).toEqual(['one']);
  resumeReading(socket);
  await expect.poll(() => parts).toEqual(['one', 'two']);
  stopInterceptingInput(socket);
  client.end('three');
  expect((await once(socket, 'data')).toString()).toBe('three');
  await once(socket, 'end');
  expect(parts).toEqual(['one', 'two']);
});

it('the end of the input is handed over as null', async () => {
  const { client, socket } = await open(createTcpServer({ allowHalfOpen: true }));
  const ended = new Promise((resolve) => {
    interceptInput(socket, (part) => {
      resolve(part);
      return true;
    });
  });
  resumeReading(socket);
  client.end();
  expect(await ended).toBeNull();
});

it.each(['without', 'with'])(
  'the handle says how much of a write the system has not taken, %s TLS',
  { tags: 'ci' },
  async (how) => {
    const { client, socket } = await (how === 'with' ? openTls() : open(createTcpServer()));
    expect(unsentBytes(socket)).toBe(0);
    // More than the buffers of the operating system hold.
    const bytes = 40_000_000;
    socket.write(Buffer.alloc(bytes));
    const unsent = new Set<number>();
    let received = 0;
    client.on('data', (part: string) => {
      received += part.length;
      unsent.add(unsentBytes(socket));
    });
    await expect.poll(() => received).toBe(bytes);
    expect(unsent.size).toBeGreaterThan(5);
    await expect.poll(() => unsentBytes(socket)).toBe(0);
  },
);

it('no other file of the server uses these names', () => {
  const root = join(import.meta.dirname, '..');
  const files = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((file) =>
    /(?<!\.test)\.ts$/.test(file),
  );
  const using = files.filter((file) => INTERNALS.test(readFileSync(join(root, file), 'utf8')));
  expect(using).toEqual([join('connection', 'node-internals.ts')]);
});
