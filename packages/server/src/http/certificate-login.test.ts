import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { Authority } from '../../../../test/support/certificates.ts';
import { sha256 } from '../adapters/system/sha256.ts';
import { systemClock } from '../adapters/system/system-clock.ts';
import { CertificateFiles } from '../adapters/tls/certificate-files.ts';
import { TlsPort } from '../adapters/tls/tls-port.ts';
import { type Opened, openHttp } from './http.testing.ts';
import { closeClients, problem, RawClient, READERS } from './raw-client.testing.ts';

const RULES: AccessRules = {
  mode: 'enforce',
  tokens: [{ name: 'reader', sha256: sha256('mrd_reader'), roles: ['reader'] }],
  roles: new Map(),
  anonymous: [],
  certificates: [
    { subject: 'CN=cart', roles: ['writer'] },
    { subject: 'URI:spiffe://shop/stock', roles: ['reader'] },
    { subject: 'DNS:stock.example', roles: ['writer'] },
  ],
};
const GET = 'GET /kv/a HTTP/1.1\r\nHost: a\r\n\r\n';
const [[, PUT]] = READERS;

const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
const authority = new Authority(directory);
const foreign = new Authority(directory, 'foreign');
const ca = readFileSync(authority.rootCertificate);
const warnings: object[] = [];
const ignore = (): void => undefined;
const log = { debug: ignore, info: ignore, error: ignore, warn: (fields: object) => warnings.push(fields) };
let opened: Opened;
let port: number;

beforeAll(async () => {
  const node = authority.issue('node', 'IP:127.0.0.1');
  const paths = { ...node, ca: authority.rootCertificate };
  const files = new CertificateFiles({ paths, isForPeers: false, clock: systemClock, log });
  const limits = {
    allowsPlain: true,
    handshakeMs: 5_000,
    pendingHandshakesMax: 100,
    clientCertificates: 'optional',
  } as const;
  const tls = new TlsPort({ ...limits, files, protocols: ['http/1.1'], clock: systemClock, log });
  opened = await openHttp({ access: RULES, tls });
  port = (await opened.http.listen('127.0.0.1', 0)).port;
});
afterAll(async () => {
  await opened.http.stop(0);
  rmSync(directory, { recursive: true, force: true });
});
beforeEach(async () => {
  await opened.reset();
  warnings.length = 0;
});
afterEach(closeClients);

function client(options: ConnectionOptions = {}): RawClient {
  return new RawClient(port, false, connect({ host: '127.0.0.1', port, ca, ...options }));
}

function issued(
  name: string,
  { names, by = authority, days = 2 }: { names?: string; by?: Authority; days?: number } = {},
) {
  const { certificate, key } = by.issue(name, names, { days });
  return { cert: readFileSync(certificate), key: readFileSync(key) };
}

describe('a client with a certificate', () => {
  it.each(READERS)('may do what the roles of its names allow: %s', async (_reader, put) => {
    const wire = client(issued('cart'));
    await wire.send(put).until(/^HTTP\/1.1 201 /);
    await wire.send(GET).until(/HTTP\/1.1 200 /);
    await wire.send(GET.replace('/kv/a', '/metrics')).until('"code":"FORBIDDEN"');
    expect(opened.logged).toMatchObject([{ fields: { client: 'certificate CN=cart', verb: 'monitor' } }]);
  });

  it('has the roles of all its names', async () => {
    const both = issued('x', { names: 'URI:spiffe://shop/stock,DNS:stock.example' });
    await client(both)
      .send(PUT)
      .until(/^HTTP\/1.1 201 /);
    const one = issued('x', { names: 'URI:spiffe://shop/stock' });
    await client(one)
      .send(GET)
      .until(/^HTTP\/1.1 200 /);
    await client(one).send(PUT).until(problem(403, 'FORBIDDEN'));
  });

  it.each([
    ['that the CA has not signed', () => issued('cart', { by: foreign })],
    ['that has expired', () => issued('cart', { days: -1 })],
  ])('%s may do nothing, and the log says why', async (_which, make) => {
    await client(make()).send(GET).until(problem(401, 'UNAUTHENTICATED'));
    expect(warnings).toEqual([
      {
        event: 'tls.client_certificate_invalid',
        remote: expect.any(String),
        reason: expect.stringMatching(/^(CERT_HAS_EXPIRED|UNABLE_TO_.*)$/),
      },
    ]);
  });

  it('whose name is not in the rules may do nothing', async () => {
    // A comma within a name must not make it two names.
    const evil = issued('DNS:stock.example', { names: 'URI:spiffe://a, DNS:stock.example' });
    await client(evil).send(GET).until(problem(401, 'UNAUTHENTICATED'));
    await client(issued('CART', { names: 'DNS:cart' }))
      .send(GET)
      .until(problem(401, 'UNAUTHENTICATED'));
    expect(opened.logged).toMatchObject([
      {
        fields: {
          client: 'unknown credentials (certificate: CN=DNS:stock.example,URI:spiffe://a,?DNS:stock.example)',
        },
      },
      { fields: { client: 'unknown credentials (certificate: CN=CART,DNS:cart)' } },
    ]);
  });

  it('that expires while it is connected may do nothing from then on', () => {
    const [now, names] = [Date.now(), ['CN=cart']];
    const { access } = opened;
    expect(access.identify(undefined, { names, expiresAtMs: now + 60_000 })).toHaveProperty('service.client');
    expect(access.identify(undefined, { names, expiresAtMs: now - 1 })).toMatchObject({
      service: undefined,
      name: 'unknown credentials (certificate: expired)',
    });
  });

  it('may send a token, which then counts alone', async () => {
    const withToken = (request: string, token: string) =>
      request.replace('Host: a\r\n', `Host: a\r\nAuthorization: Bearer ${token}\r\n`);
    const cart = issued('cart');
    await client(cart).send(withToken(PUT, 'mrd_reader')).until(problem(403, 'FORBIDDEN'));
    await client(cart).send(withToken(PUT, 'mrd_wrong')).until(problem(401, 'UNAUTHENTICATED'));
  });
});

describe('a client without a certificate', () => {
  it('may use a token, also without TLS', async () => {
    const request = GET.replace('Host: a\r\n', 'Host: a\r\nAuthorization: Bearer mrd_reader\r\n');
    await client()
      .send(request)
      .until(/^HTTP\/1.1 404 /);
    await new RawClient(port).send(request).until(/^HTTP\/1.1 404 /);
  });

  it.each(['TLSv1.2', 'TLSv1.3'] as const)('gets no permissions by resuming a session: %s', async (version) => {
    for (const [options, expected] of [
      [{}, / 401 /],
      [issued('cart'), / 404 /],
    ] as const) {
      const versions = { minVersion: version, maxVersion: version, ...options };
      const first = client(versions);
      const sessions: Buffer[] = [];
      (first.socket as TLSSocket).on('session', (session) => sessions.push(session));
      await first.send(GET).until(expected);
      await expect.poll(() => sessions.length).toBeGreaterThan(0);
      const again = client({ ...versions, session: sessions.at(-1) as Buffer });
      await again.send(GET).until(expected);
      expect((again.socket as TLSSocket).isSessionReused()).toBe(true);
    }
  });
});
