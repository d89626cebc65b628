// @module-tag ci

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ConnectionOptions, connect } from 'node:tls';
import { afterAll, afterEach, describe, expect, it } from 'vitest';
import { Authority } from '../../../../../test/support/certificates.ts';
import { systemClock } from '../../adapters/system/system-clock.ts';
import { CertificateFiles } from '../../adapters/tls/certificate-files.ts';
import { TlsPort } from '../../adapters/tls/tls-port.ts';
import { type Opened, openHttp } from '../http.testing.ts';
import { closeClients, problem, RawClient, READERS } from '../raw-client.testing.ts';

const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
const authority = new Authority(directory);
const own = authority.issue('node', 'IP:127.0.0.1');
const ca = readFileSync(authority.rootCertificate);
const failures: object[] = [];
const ignore = (): void => undefined;
const log = { debug: ignore, info: ignore, error: ignore, warn: (fields: object) => failures.push(fields) };
let opened: Opened;
let port: number;

async function listen({ allowsPlain = false, handshakeMs = 5_000, pendingHandshakesMax = 100 } = {}): Promise<TlsPort> {
  const files = new CertificateFiles({ paths: own, isForPeers: false, clock: systemClock, log });
  const limits = {
    allowsPlain,
    handshakeMs,
    pendingHandshakesMax: pendingHandshakesMax,
    clientCertificates: 'ignored',
  } as const;
  const tls = new TlsPort({ ...limits, files, protocols: ['http/1.1'], clock: systemClock, log });
  opened = await openHttp({ tls });
  port = (await opened.http.listen('127.0.0.1', 0)).port;
  return tls;
}

const client = (options: ConnectionOptions = {}): RawClient =>
  new RawClient(port, false, connect({ host: '127.0.0.1', port, ca, ...options }));

afterEach(async () => {
  closeClients();
  failures.length = 0;
  await opened.http.stop(0);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

describe('an HTTP port with TLS', () => {
  it.each(READERS)('serves requests, one after the other on a connection: %s', async (_how, put) => {
    await listen();
    const wire = client();
    for (let times = 1; times <= 3; times++) {
      wire.send(put);
      await expect.poll(() => wire.text.match(/HTTP\/1\.1 20[01] /g)).toHaveLength(times);
      expect(wire.isClosed).toBe(false);
    }
    expect(opened.node.calls).toHaveLength(3);
  });

  it('serves values of several megabytes, in both directions', async () => {
    await listen();
    const bytes = 7_000_000;
    const wire = client().send(
      `PUT /kv/a HTTP/1.1\r\nHost: a\r\nContent-Type: a/b\r\nContent-Length: ${bytes}\r\n\r\n`,
    );
    await wire.send(Buffer.alloc(bytes, 'x')).until(/^HTTP\/1\.1 201 /);
    wire.text = '';
    wire.send('GET /kv/a?raw HTTP/1.1\r\nHost: a\r\n\r\n');
    await expect.poll(() => wire.text.length).toBeGreaterThan(bytes);
    expect(wire.text.replace(/^[\s\S]*?\r\n\r\n/, '')).toBe('x'.repeat(bytes));
  });

  it.each(READERS)('tells clients without TLS what is wrong, and does nothing: %s', async (_how, put) => {
    await listen();
    const wire = await new RawClient(port).send(put).until(problem(400, 'INVALID_REQUEST'));
    expect((await wire.closed()).text).toContain('https://');
    expect(opened.node.calls).toEqual([]);
  });

  it.each(READERS)('also serves clients without TLS if that is allowed: %s', async (_how, put) => {
    await listen({ allowsPlain: true });
    for (const wire of [new RawClient(port), client()]) {
      await wire.send(put).until(/^HTTP\/1\.1 20[01] /);
      await wire.send(put).until(/^HTTP\/1\.1 20[01] [\s\S]*HTTP\/1\.1 20[01] /);
    }
    const inPieces = new RawClient(port);
    for (const letter of put) {
      inPieces.send(letter);
      await new Promise(setImmediate);
    }
    await inPieces.until(/^HTTP\/1\.1 20[01] /);
  });

  it('speaks only HTTP/1.1', async () => {
    await listen();
    const wire = client({ ALPNProtocols: ['h2', 'http/1.1'] });
    await wire.send('GET /health/live HTTP/1.1\r\nHost: a\r\n\r\n').until(/^HTTP\/1\.1 200 /);
    expect((wire.socket as ReturnType<typeof connect>).alpnProtocol).toBe('http/1.1');
    expect((await client({ ALPNProtocols: ['h2'] }).closed()).error).toMatchObject({
      code: 'ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL',
    });
  });

  it('rejects TLS older than 1.2, and logs and counts it', async () => {
    const tls = await listen();
    const old = { minVersion: 'TLSv1.1', maxVersion: 'TLSv1.1', ciphers: 'DEFAULT@SECLEVEL=0' } as const;
    const { error } = await client(old).closed();
    expect(error).toMatchObject({ code: 'ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION' });
    expect(tls.failures).toBe(1);
    expect(failures).toEqual([
      {
        event: 'tls.handshake_failed',
        reason: 'ERR_SSL_UNSUPPORTED_PROTOCOL',
        remote: expect.stringMatching(/^127\.0\.0\.1:\d/),
      },
    ]);
    await client({ maxVersion: 'TLSv1.2' }).send('GET /health/live HTTP/1.1\r\nHost: a\r\n\r\n').until(/ 200 /);
  });

  it('closes connections that do not finish their handshake, and the oldest when there are too many', async () => {
    await listen({ handshakeMs: 300, pendingHandshakesMax: 2 });
    await new RawClient(port).closed();
    await new RawClient(port).send(Buffer.from([22, 3, 1])).closed();
    await opened.http.stop(0);
    await listen({ handshakeMs: 600_000, pendingHandshakesMax: 2 });
    const silent = [new RawClient(port)];
    await new Promise((resolve) => silent[0]?.socket.once('connect', resolve));
    silent.push(new RawClient(port), new RawClient(port));
    await silent[0]?.closed();
    expect(silent.map(({ isClosed }) => isClosed)).toEqual([true, false, false]);
    // `stop` does not wait for them.
    await opened.http.stop(60_000);
  });
});
