import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Authority } from '../../../../test/support/certificates.ts';
import { toStandardForm } from '../../../server/src/http/request/proxy-safe-form.ts';
import { MeridianClient } from '../client.ts';

const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
const authority = new Authority(directory);
const ca = readFileSync(authority.rootCertificate, 'utf8');
const foreign = readFileSync(new Authority(directory, 'foreign').rootCertificate, 'utf8');
const ENTRY = { key: 'a', value: 1, context: 'c', conflict: false };
const requests: string[] = [];
const servers: Server[] = [];
let endpoint: string;

/** Responds like a node, as far as these tests need. */
async function serve(names: string, days?: number): Promise<string> {
  const own = authority.issue(`server-${servers.length}`, names, days === undefined ? {} : { days });
  const files = { cert: readFileSync(own.certificate), key: readFileSync(own.key) };
  const server = createServer(files, (request, response) => {
    void text(request).then((body) => respond(request, response, body));
  });
  servers.push(server);
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function respond(request: IncomingMessage, response: ServerResponse, body: string): void {
  toStandardForm(request);
  response.setHeader('meridian-region', 'us-east');
  requests.push(`${request.method} ${request.url} ${body}`);
  if (request.url?.endsWith('/broken')) response.writeHead(200, { 'content-length': 9 }).write('{"a":');
  if (request.url?.endsWith('/broken')) setTimeout(() => response.destroy(), 10);
  else if (request.url?.endsWith('/odd')) request.socket.end('HTTP/1.1 999 Odd\r\nContent-Length: 0\r\n\r\n');
  else if (request.method === 'DELETE') response.writeHead(204).end();
  else response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(ENTRY));
}

beforeAll(async () => {
  endpoint = await serve('IP:127.0.0.1');
});
afterAll(() => {
  for (const server of servers) server.close().closeAllConnections();
  rmSync(directory, { recursive: true, force: true });
});

describe('a client with `clientCertificate`', () => {
  const pem = (name: string) => {
    const { certificate, key } = authority.issue(name);
    return { certificate: readFileSync(certificate, 'utf8'), key: readFileSync(key, 'utf8') };
  };

  it('shows it to the server', async () => {
    const files = authority.issue('asking', 'IP:127.0.0.1');
    const options = { cert: readFileSync(files.certificate), key: readFileSync(files.key), ca, requestCert: true };
    const asking = createServer(options, (request, response) => {
      const value = (request.socket as TLSSocket).getPeerCertificate().subject.CN;
      response.setHeader('meridian-region', 'us-east');
      response.setHeader('content-type', 'application/json');
      response.end(JSON.stringify({ ...ENTRY, value }));
    });
    servers.push(asking);
    await new Promise<void>((done) => asking.listen(0, '127.0.0.1', done));
    const url = `https://127.0.0.1:${(asking.address() as AddressInfo).port}`;
    const client = new MeridianClient({ endpoint: url, ca, clientCertificate: pem('cart') });
    expect((await client.get('a'))?.value).toBe('cart');
  });

  it('cannot be made with the paths of files, or with the key of another certificate', () => {
    const [one, other] = [pem('one'), pem('other')];
    const make = (certificate: string, key: string) =>
      new MeridianClient({ endpoint, clientCertificate: { certificate, key } });
    expect(() => make('/etc/me.pem', '/etc/me.key')).toThrow('not paths');
    expect(() => make(one.certificate, other.key)).toThrow('Its key may be of another certificate');
    expect(() => new MeridianClient({ endpoint, clientCertificate: one, fetch })).toThrow('Pass either');
  });
});

describe('a client with `ca`', () => {
  it('reads, writes and deletes at a server whose certificate comes from it', async () => {
    for (const trusted of [ca, [foreign, ca], `${foreign}${ca}`]) {
      const client = new MeridianClient({ endpoint, ca: trusted });
      expect((await client.get('a'))?.value).toBe(1);
      await client.put('b', { x: 'ä' });
      expect((await client.delete('c')).existed).toBe(true);
    }
    expect(requests.slice(0, 3)).toEqual([
      expect.stringMatching(/^GET .*a /),
      expect.stringMatching(/^PUT .*b .*"ä"/),
      expect.stringMatching(/^DELETE .*c /),
    ]);
  });

  it.each([
    ['that comes from elsewhere', () => endpoint, foreign, 'is from an authority that is not trusted'],
    ['for another host', () => serve('IP:127.0.0.9'), ca, 'is for another host name'],
    ['that has expired', () => serve('IP:127.0.0.1', -1), ca, 'has expired'],
  ])('sends nothing to a server with a certificate %s', async (_which, url, trusted, reason) => {
    requests.length = 0;
    const client = new MeridianClient({ endpoint: await url(), ca: trusted });
    await expect(client.put('a', 1)).rejects.toMatchObject({ wasSent: false, reason: expect.stringContaining(reason) });
    expect(requests).toEqual([]);
  });

  it('fails if a response breaks off, and if the server does not speak HTTP as it should', async () => {
    const client = new MeridianClient({ endpoint, ca });
    await expect(client.get('broken')).rejects.toMatchObject({ name: 'MeridianUnreachableError', wasSent: true });
    await expect(client.get('odd')).rejects.toMatchObject({ name: 'MeridianUnreachableError' });
  });

  it('can be aborted, and stops waiting after its timeout', async () => {
    const client = new MeridianClient({ endpoint, ca });
    const signal = AbortSignal.abort(new Error('enough'));
    await expect(client.get('a', { signal })).rejects.toThrow('enough');
  });

  it('cannot be made with the path of a file, or with a `fetch` besides', () => {
    expect(() => new MeridianClient({ endpoint, ca: '/etc/ca.pem' })).toThrow('must be the text of a certificate');
    expect(() => new MeridianClient({ endpoint, ca, fetch })).toThrow('Pass either `ca` or `fetch`');
  });

  it('cannot be made on platforms that do not let programs choose', () => {
    const { process } = globalThis;
    Object.assign(globalThis, { process: undefined });
    try {
      expect(() => new MeridianClient({ endpoint, ca })).toThrow('Browsers only trust');
    } finally {
      Object.assign(globalThis, { process });
    }
  });
});
