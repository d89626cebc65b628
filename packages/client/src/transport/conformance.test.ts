// What every transport must do, against real sockets.

import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { Authority } from '../../../../test/support/certificates.ts';
import { getOrCreateCertificates } from './certificates.ts';
import { fetchOverPool } from './fetch-over-pool.ts';
import { FetchTransport, fetchNetwork } from './fetch-transport.ts';
import { networkFor } from './network.ts';
import { Pool } from './pool.ts';
import { defaultNetwork as portableNetwork } from './portable-network.ts';
import type { Network, NoResponse, OutgoingRequest, Transport } from './transport.ts';

const directory = mkdtempSync(join(tmpdir(), 'meridian-transport-'));
const authority = new Authority(directory);
const ca = readFileSync(authority.rootCertificate, 'utf8');
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const overPool = (endpoint: string) =>
  new FetchTransport(endpoint, fetchOverPool(new Pool(new URL(endpoint).origin, undefined)));

const TRANSPORTS: readonly (readonly [name: string, scheme: string, isDirect: boolean, create: () => Network])[] = [
  ['fetch', 'http', false, () => portableNetwork(undefined)],
  ["an application's fetch in Node", 'http', false, () => networkFor({ fetch: (url, init) => fetch(url, init) })],
  ['fetch over the pool', 'http', false, () => ({ ...fetchNetwork(), transportTo: overPool })],
  ['dispatch', 'http', true, () => networkFor({})],
  ['dispatch with `ca`', 'https', true, () => networkFor({ ca })],
  ['node:https', 'https', false, () => portableNetwork(getOrCreateCertificates({ ca }))],
];

describe.each(TRANSPORTS)('the transport %s', (_name, scheme, isDirect, create) => {
  let server: Server;
  let transport: Transport;
  let seen: { readonly request: IncomingMessage; readonly body: Buffer }[];
  let respond: (response: ServerResponse) => unknown;
  const lengths: number[] = [];

  async function listening(): Promise<[Server, string]> {
    const handle = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
      seen.push({ request, body: await buffer(request) });
      respond(response);
    };
    const own = authority.issue('server', 'IP:127.0.0.1');
    const files = { cert: readFileSync(own.certificate), key: readFileSync(own.key) };
    const created = scheme === 'https' ? createTlsServer(files) : createServer();
    await once(created.on('request', (...both) => void handle(...both)).listen(0, '127.0.0.1'), 'listening');
    return [created, `${scheme}://127.0.0.1:${(created.address() as AddressInfo).port}/base`];
  }
  const send = (request: Partial<OutgoingRequest> = {}, via = transport) =>
    via.send({
      method: 'POST',
      target: '/kv/a',
      headers: {},
      body: undefined,
      isStream: false,
      onHead: (bytes) => void lengths.push(bytes),
      ...request,
    });
  const failureOf = (response: Promise<unknown>) => response.catch(({ failure }: NoResponse) => failure);

  beforeAll(async () => {
    const [created, endpoint] = await listening();
    const network = create();
    [server, transport] = [created, network.transportTo(endpoint)];
    expect(network.bypassesFetch).toBe(isDirect);
  });
  afterAll(() => server.close().closeAllConnections());
  beforeEach(() => {
    [seen, lengths.length, respond] = [[], 0, (response) => response.end('ok')];
  });

  it.each(['é "text"', Uint8Array.of(0, 255, 13, 10)])('sends a request as it is given: %s', async (body) => {
    await send({ method: 'PATCH', target: '/kv/a%2Fb?c=d+e', headers: { 'meridian-turn': 'mine' }, body }).response;
    const [{ request, body: arrived }] = seen as [(typeof seen)[number]];
    expect([request.method, request.url, request.httpVersion]).toEqual(['PATCH', '/base/kv/a%2Fb?c=d+e', '1.1']);
    expect([request.headers['meridian-turn'], arrived]).toEqual(['mine', Buffer.from(body)]);
  });

  it.each([200, 307, 404, 503])('returns the status %i with its headers and body', async (status) => {
    respond = (response) =>
      response.writeHead(status, { Location: '/other', 'X-Twice': ['a', 'b'], 'Content-Length': 2 }).end('no');
    const { headers, bytes, ...response } = await send().response;
    expect([response.status, Buffer.from(bytes).toString(), lengths, seen.length]).toEqual([status, 'no', [2], 1]);
    expect([headers.get('x-twice'), headers.get('etag'), headers.has('location')]).toEqual(['a, b', null, true]);
  });

  it('skips an informational response, and joins the parts of a long body', async () => {
    const part = Buffer.alloc(100_000, 7);
    respond = (response) => {
      response.writeEarlyHints({ link: '</a>; rel=preload' });
      response.write(part, () => response.end(part));
    };
    const { status, bytes } = await send().response;
    expect([status, Buffer.concat([part, part]).equals(bytes)]).toEqual([200, true]);
  });

  it('decompresses each coding that it has asked for', async () => {
    await send().response;
    const codings = seen[0]?.request.headers['accept-encoding']?.split(', ') ?? [];
    expect(codings.some((coding) => coding === 'zstd' || coding === 'gzip')).toBe(true);
    // The second is too long to be decompressed at once.
    for (const plain of [Buffer.alloc(5_000, 'a'), Buffer.from(crypto.getRandomValues(new Uint8Array(65_536)))])
      for (const [coding, compress] of Object.entries({ zstd: zstdCompressSync, gzip: gzipSync })) {
        respond = (response) => response.writeHead(200, { 'content-encoding': coding }).end(compress(plain));
        if (codings.includes(coding)) expect(plain.equals((await send().response).bytes)).toBe(true);
      }
  });

  it('returns a stream before its end', async () => {
    respond = (response) => response.write('first');
    const reader = (await send({ method: 'GET', isStream: true }).response).stream?.getReader();
    expect(Buffer.from((await reader?.read())?.value ?? []).toString()).toBe('first');
    const closed = once(seen[0]?.request.socket as Socket, 'close');
    await reader?.cancel();
    await closed;
  });

  it('reads a stream only as fast as its reader, and to its end', async () => {
    const [part, count] = [Buffer.alloc(1024 * 1024), 48];
    let isWritten = false;
    respond = (response) => {
      for (let left = count; left > 0; left--) response.write(part);
      response.end(() => (isWritten = true));
    };
    // Lock the stream at once, as a watch does. Node's `fetch` cancels an unlocked one when it collects the response.
    const parts = (await send({ method: 'GET', isStream: true }).response).stream?.values() ?? [];
    await setTimeout(100);
    expect(isWritten).toBe(false);
    let length = 0;
    for await (const bytes of parts) length += bytes.length;
    expect(length).toBe(count * part.length);
  });

  it('fails a stream whose connection breaks', async () => {
    respond = (response) => response.write('first');
    const reader = (await send({ method: 'GET', isStream: true }).response).stream?.getReader();
    await reader?.read();
    seen[0]?.request.socket.destroy();
    await expect(reader?.read()).rejects.toThrow();
  });

  it('reuses its connections', async () => {
    for (let left = 6; left > 0; left--) await send().response;
    expect(new Set(seen.map(({ request }) => request.socket)).size).toBeLessThanOrEqual(2);
  });

  it.each([
    ['before the response', (response: ServerResponse) => response.destroy()],
    [
      'within the body',
      (response: ServerResponse) =>
        response.writeHead(200, { 'content-length': 9 }).write('a', () => response.destroy()),
    ],
  ])('reports a connection that breaks %s as sent, and does not resend', async (_when, breaks) => {
    for (const method of ['POST', 'PUT', 'GET'] as const) {
      respond = (response) => response.end();
      await send().response;
      [seen, respond] = [[], breaks];
      expect([await failureOf(send({ method }).response), seen.length]).toMatchObject([{ wasSent: true }, 1]);
    }
  });

  it('reports a refused connection as not sent', async () => {
    const [closed, endpoint] = await listening();
    await once(closed.close(), 'close');
    const failure = await failureOf(send({}, create().transportTo(endpoint)).response);
    expect(failure).toMatchObject({ wasSent: false, reason: 'nothing listens there' });
  });

  it('closes the connection of an aborted request', async () => {
    respond = () => undefined;
    const exchange = send();
    await vi.waitFor(() => expect(seen).toHaveLength(1), { interval: 2 });
    const closed = new Promise((resolve) => seen[0]?.request.socket.once('close', resolve));
    exchange.abort();
    expect(await failureOf(exchange.response)).toMatchObject({ wasSent: true });
    await closed;
  });

  it('never sends a request that is aborted while it connects', async () => {
    const [other, endpoint] = await listening();
    const via = create().transportTo(endpoint);
    const exchange = send({ target: '/aborted' }, via);
    exchange.abort();
    await expect(exchange.response).rejects.toThrow();
    for (const target of ['/one', '/two']) await send({ target }, via).response;
    other.close().closeAllConnections();
    expect(seen.map(({ request }) => request.url)).toEqual(['/base/one', '/base/two']);
  });
});
