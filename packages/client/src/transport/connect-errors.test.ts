import { channel } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as tls from 'node:tls';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Authority } from '../../../../test/support/certificates.ts';
import { MeridianClient } from '../client.ts';
import { isConnectError, recordConnectErrorsOfFetch } from './connect-errors.ts';

const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
const authority = new Authority(directory);
const ca = readFileSync(authority.rootCertificate, 'utf8');
const issued = authority.issue('server', 'IP:127.0.0.1');
const credentials = { cert: readFileSync(issued.certificate), key: readFileSync(issued.key) };
const defaultRoots = tls.getCACertificates();
const HANDSHAKE_FAILURE_ALERT = Buffer.from([21, 3, 3, 0, 2, 2, 40]);
const BAD_GATEWAY = 'HTTP/1.1 502 Bad Gateway\r\n\r\n';
const ENTRY = JSON.stringify({ key: 'a', value: 1, context: 'c', conflict: false });
const FOUND = `HTTP/1.1 200 OK\r\nmeridian-region: us\r\ncontent-type: application/json\r\ncontent-length: ${ENTRY.length}\r\n\r\n${ENTRY}`;

type Fault = (socket: Socket) => unknown;
const close: Fault = (socket) => socket.end();
const reset: Fault = (socket) => socket.resetAndDestroy();
const FAULTS: Record<string, Fault> = {
  'closes the connection': close,
  'resets the connection': reset,
  'sends a TLS alert': (socket) => socket.end(HANDSHAKE_FAILURE_ALERT),
  'responds in plain HTTP': (socket) => socket.end(BAD_GATEWAY),
  'sends an oversized record': (socket) => socket.end(Buffer.from([23, 3, 3, 255, 255])),
};

beforeAll(() => tls.setDefaultCACertificates([ca]));
afterAll(() => {
  tls.setDefaultCACertificates(defaultRoots);
  rmSync(directory, { recursive: true, force: true });
});

async function portOf(server: Server) {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => sockets.add(socket.on('error', () => {})));
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

async function failingInHandshake(fault: Fault) {
  return `https://127.0.0.1:${await portOf(createServer((socket) => socket.once('data', () => fault(socket))))}`;
}

/** A TCP proxy in front of a server. After `served` responses, the fault happens once the server has the next request. */
async function failingAfterRequest(fault: Fault, maxVersion: tls.SecureVersion, served: number) {
  let [front, requests] = [undefined as Socket | undefined, 0];
  const server = tls.createServer({ ...credentials, maxVersion }, (socket) => {
    socket.on('error', () => {});
    socket.on('data', (bytes) => {
      if (!bytes.includes(' HTTP/1.1\r\n')) return;
      if (requests++ < served) socket.write(FOUND);
      else fault(front!);
    });
  });
  const port = await portOf(server);
  const proxy = createServer((socket) => {
    front = socket;
    const back = connect(port, '127.0.0.1').on('error', () => {});
    socket.pipe(back).pipe(socket);
  });
  return `https://127.0.0.1:${await portOf(proxy)}`;
}

describe.each([
  ["Node's fetch", { fetch }],
  ['the option `ca`', { ca }],
])('with %s', (_name, options) => {
  it.each(Object.keys(FAULTS))('a write is unsent if the server %s during the TLS handshake', async (name) => {
    const client = new MeridianClient({ endpoint: await failingInHandshake(FAULTS[name]!), ...options });
    await expect(client.increment('a', 1)).rejects.toMatchObject({ wasSent: false });
  });

  it.each([close, reset])('a read is repeated if the connection breaks during the TLS handshake', async (fault) => {
    const onHello = vi.fn(fault);
    const client = new MeridianClient({ endpoint: await failingInHandshake(onHello), ...options });
    await expect(client.get('a')).rejects.toThrow('the connection broke');
    expect(onHello).toHaveBeenCalledTimes(2);
  });

  describe.each([
    ['TLSv1.2', 'new', 0],
    ['TLSv1.2', 'reused', 1],
    ['TLSv1.3', 'new', 0],
    ['TLSv1.3', 'reused', 1],
  ] as const)('over %s, on a %s connection', (version, _age, served) => {
    it.each(Object.keys(FAULTS))('a write counts as sent if a proxy forwards it and then %s', async (name) => {
      const endpoint = await failingAfterRequest(FAULTS[name]!, version, served);
      const client = new MeridianClient({ endpoint, ...options });
      if (served > 0) {
        expect((await client.get('a'))?.value).toBe(1);
        // Node's `fetch` reuses a connection only in a later turn of the event loop.
        await new Promise((resolve) => setTimeout(resolve, 5));
      }
      await expect(client.increment('a', 1)).rejects.toMatchObject({
        wasSent: true,
        reason: expect.not.stringContaining('speaks http'),
      });
    });
  });
});

function inRuntime<Result>(versions: object, call: () => Result): Result {
  vi.stubGlobal('process', { versions, getBuiltinModule: process.getBuiltinModule.bind(process) });
  try {
    return call();
  } finally {
    vi.unstubAllGlobals();
  }
}

it("records the connection errors of Node's `fetch` until the last request has ended", () => {
  expect(inRuntime({ undici: '7', bun: '1' }, recordConnectErrorsOfFetch)).toBeUndefined();
  const [first, second, error] = [recordConnectErrorsOfFetch(), recordConnectErrorsOfFetch(), new Error('reset')];
  first?.();
  channel('undici:client:connectError').publish({ error });
  second?.();
  expect(isConnectError(error)).toBe(true);
});
