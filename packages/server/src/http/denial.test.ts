import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import tls from 'node:tls';
import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { VERBS } from '@meridian/core/cluster/access/grants';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Authority } from '../../../../test/support/certificates.ts';
import { KeyServer, newKey, ruleWith, sign } from '../adapters/jwt/issuer.testing.ts';
import { sha256 } from '../adapters/system/sha256.ts';
import { systemClock } from '../adapters/system/system-clock.ts';
import { CertificateFiles } from '../adapters/tls/certificate-files.ts';
import { TlsPort } from '../adapters/tls/tls-port.ts';
import { optionsOf } from '../node/cluster.testing.ts';
import type { PortableRecord } from '../node/service/replication.ts';
import type { Service } from '../node/service/service.ts';
import { SimulatedNode } from '../node/simulated-node.testing.ts';
import { type Opened, openHttp } from './http.testing.ts';

/**
 * A client without permission must not learn whether a key or namespace exists. So each request here goes to two servers that
 * differ only in what they hold, and both must respond with the same bytes.
 */

const issuerKey = await newKey('k1');
const keyServer = new KeyServer(issuerKey);
const keys = { url: await keyServer.listen() };

const RULES: AccessRules = {
  mode: 'enforce',
  tokens: [
    { name: 'admin', sha256: sha256('admins'), roles: ['admin'] },
    { name: 'useless', sha256: sha256('useless'), roles: [] },
    { name: 'neighbour', sha256: sha256('neighbours'), roles: ['neighbour'] },
  ],
  roles: new Map([
    [
      'neighbour',
      [
        { verbs: VERBS, namespace: 'other-*', prefix: '' },
        { verbs: VERBS, namespace: 'default', prefix: 'mine/' },
      ],
    ],
  ]),
  anonymous: [],
  certificates: [
    { subject: 'CN=admin', roles: ['admin'] },
    { subject: 'CN=neighbour', roles: ['neighbour'] },
  ],
  issuers: [
    ruleWith(keys, {
      roles: new Map([
        ['admins', ['admin']],
        ['neighbours', ['neighbour']],
      ]),
    }),
  ],
};

const jwt = async (claims: Parameters<typeof sign>[1], key = issuerKey) =>
  `Authorization: Bearer ${await sign(key, claims)}\r\n`;

const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
const authority = new Authority(directory);
const ca = readFileSync(authority.rootCertificate);

/** The client's side of TLS, with its certificate. Reading the keys costs more than a handshake, so it is done once. */
type Shown = tls.SecureContext;

const certificate = (name: string, by = authority, days = 2): Shown => {
  const issued = by.issue(name, undefined, { days });
  const [cert, key] = [readFileSync(issued.certificate), readFileSync(issued.key)];
  // The server closes the connection after many rejections, and this key exchange is cheaper than the default one.
  return tls.createSecureContext({ ca, cert, key, ecdhCurve: 'X25519' });
};

/** Clients without permission for anything that the requests below ask for. */
const CLIENTS: Readonly<Record<string, string | Shown>> = {
  'without credentials': '',
  'with an unknown token': 'Authorization: Bearer stolen\r\n',
  'with damaged credentials': 'Authorization: Basic YWRtaW46YWRtaW4=\r\n',
  'with a token without rights': 'Authorization: Bearer useless\r\n',
  'with rights elsewhere': 'Authorization: Bearer neighbours\r\n',
  'with a JWT that has expired': await jwt({ roles: ['admins'], exp: 1 }),
  'with a JWT that somebody else has signed': await jwt({ roles: ['admins'] }, await newKey('k1')),
  'with a JWT without rights': await jwt({ roles: ['strangers'] }),
  'with a JWT with rights elsewhere': await jwt({ roles: ['neighbours'] }),
  'with an unknown certificate': certificate('stranger'),
  'with a certificate that has expired': certificate('admin', authority, -1),
  'with a certificate of another authority': certificate('admin', new Authority(directory, 'foreign')),
  'with a certificate with rights elsewhere': certificate('neighbour'),
};

interface Asked {
  readonly path: string;
  readonly headers?: string;
  readonly body?: unknown;
  /** Of the body. Default: JSON. */
  readonly type?: string;
  /** Whether the response to an administrator depends on what the server holds. Default: `true`. */
  readonly tells?: boolean;
}

const VALUE = { value: 1 };
const CHANGED_LAYOUT = { regions: [{ name: 'us-east', stores: [{ name: 'us-east-1', capacity: 2 }] }] };
const RECORD = {
  namespace: 'hidden',
  key: 'imported',
  vector: { 'eu-1.abcd': 1 },
  siblings: [
    { store: 'eu-1.abcd', sequence: 1, timeMs: 1, body: 'aGlkZGVu', contentType: 'text/plain', expiresAtMs: null },
  ],
};

/** Writes what must stay hidden. Returns tokens and ids that name parts of it. */
async function fill(service: Service) {
  const options = optionsOf();
  const value = { body: new TextEncoder().encode('hidden-value'), contentType: 'text/plain' };
  for (const name of ['dropped', 'vault']) await service.namespaces.put(name, { mode: 'strong' }, options);
  await service.namespaces.put('hidden', { conflict: 'lww' }, options);
  await service.drops.drop('dropped', options);
  const heldIn = async (namespace: string) => {
    for (const key of ['a', 'hidden-key', 'm', 'mine0'])
      await service.keyValues.put(namespace, key, value, undefined, options);
    const { context, etag, session } = (await service.keyValues.get(namespace, 'hidden-key', options)).head;
    const { cursor } = await service.listing.list(namespace, { prefix: '', limit: 1 }, options);
    return { context, etag, session, cursor };
  };
  const held = { default: await heldIn('default'), vault: await heldIn('vault') };
  // Neither write has seen the other, so one of them goes to the ledger.
  for (const _write of [1, 2])
    await service.keyValues.put('hidden', 'hidden-key', value, '', { ...options, rejectsOverlap: false });
  const { items } = await service.ledger.list('hidden', 'hidden-key', options);
  await service.access.putRole('hidden', [], options);
  const { token } = await service.access.createToken('hidden', ['hidden'], null, options);
  await service.recordImport.importRecords([RECORD as PortableRecord], options);
  return { ...held, ledgerId: items[0]?.id, tokenId: token.id };
}

/** A simulated node does the same each time, so these tokens and ids are valid at every node that is bootstrapped. */
const HELD = await fill((await SimulatedNode.start({ accessRules: RULES })).service);

/** The ways to a key, in the namespace `default` and in `vault`, which only one of the servers has. */
function keyCalls(base: '' | '/namespaces/{ns}'): Record<string, readonly Asked[]> {
  const at = `${base.replace('{ns}', 'vault')}/kv`;
  const { context, etag, session, cursor } = base === '' ? HELD.default : HELD.vault;
  return {
    [`GET ${base}/kv/{key}`]: [
      { path: `${at}/hidden-key` },
      { path: `${at}/hidden-key?raw` },
      {
        path: `${at}/hidden-key?consistency=strong`,
        headers: `Meridian-Receipt: 1\r\nMeridian-Session: ${session}\r\n`,
      },
      { path: `${at}/hidden-key`, headers: `If-None-Match: "${etag}"\r\n` },
      { path: `${at}/hidden-key`, headers: 'If-Match: "v7"\r\n' },
      { path: `${at}/hidden-key`, headers: 'Accept: image/png\r\n' },
      { path: `${at}/hidden-key?wait=1ms` },
    ],
    // The wrong cursor ends the response to an administrator.
    [`GET ${base}/watch`]: ['', 'prefix=hidden&', 'prefix=m&values=false&', 'key=hidden-key&'].map((keys) => ({
      path: `${base.replace('{ns}', 'vault')}/watch?${keys}cursor=wrong`,
      headers: 'Connection: close\r\n',
      tells: base !== '',
    })),
    [`PUT ${base}/kv/{key}`]: [
      { path: `${at}/hidden-key`, body: VALUE },
      { path: `${at}/hidden-key`, body: VALUE, headers: `Meridian-Context: ${context}\r\n` },
      { path: `${at}/hidden-key`, body: VALUE, headers: 'If-None-Match: *\r\n', tells: base !== '' },
    ],
    [`PATCH ${base}/kv/{key}`]: [
      { path: `${at}/hidden-key`, body: { increment: 1 } },
      { path: `${at}/hidden-key`, body: { increment: 1, min: 0 }, tells: base !== '' },
      { path: `${at}/hidden-key`, body: { increment: 1 }, headers: `If-Match: "${etag}"\r\n`, tells: base !== '' },
      { path: `${at}/hidden-key`, body: { ttl: 60 } },
      { path: `${at}/hidden-key`, body: { merge: { a: 1 } } },
      { path: `${at}/hidden-key`, body: { a: 1 }, type: 'application/merge-patch+json' },
    ],
    [`DELETE ${base}/kv/{key}`]: [{ path: `${at}/hidden-key` }],
    [`DELETE ${base}/kv/`]: [{ path: `${at}/?prefix=hidden` }, { path: `${at}/?prefix=hidden&dryRun=true` }],
    [`GET ${base}/kv/`]: [
      { path: `${at}/` },
      { path: `${at}/?prefix=hidden` },
      { path: `${at}/?prefix=hidden&values=false` },
      // Ranges that are wider than the prefix on which the client has a permission.
      { path: `${at}/?prefix=m&start=mine/` },
      { path: `${at}/?start=mine/&end=mine0`, tells: base !== '' },
      // `cursor` leads to the keys after "a".
      { path: `${at}/?cursor=${cursor}&limit=1` },
    ],
    [`POST ${base}/kv/`]: [{ path: `${at}/`, body: { key: 'hidden-key', ...VALUE } }],
    [`POST ${base}/transaction`]: [
      { op: 'get' },
      { op: 'check', ifNoneMatch: '*' },
      { op: 'delete' },
      { op: 'put', ...VALUE },
      { op: 'increment' },
    ].map((operation) => ({
      path: at.replace(/kv$/, 'transaction'),
      body: { operations: [{ ...operation, key: 'hidden-key' }] },
      tells: base !== '',
    })),
    [`POST ${base}/kv/batch`]: [
      {
        path: `${at}/batch`,
        body: {
          operations: [
            { op: 'get', key: 'hidden-key' },
            { op: 'delete', key: 'hidden-key' },
            { op: 'put', key: 'hidden-key', ...VALUE },
          ],
        },
      },
      ...[{ op: 'increment' }, { op: 'touch', ttl: 60 }, { op: 'merge', merge: { a: 1 } }].map((operation) => ({
        path: `${at}/batch`,
        body: { operations: [{ ...operation, key: 'hidden-key' }] },
      })),
    ],
  };
}

/** For each call in `/openapi.json`, the requests that could reveal something. */
const CALLS: Readonly<Record<string, readonly Asked[]>> = {
  ...keyCalls(''),
  ...keyCalls('/namespaces/{ns}'),
  'GET /namespaces': [{ path: '/namespaces' }, { path: '/namespaces?dropped=true' }],
  'GET /namespaces/{ns}': [{ path: '/namespaces/hidden' }, { path: '/namespaces/dropped', tells: false }],
  'PUT /namespaces/{ns}': [
    { path: '/namespaces/hidden', body: {} },
    { path: '/namespaces/vault', body: {} },
  ],
  'DELETE /namespaces/{ns}': [
    { path: '/namespaces/hidden?confirm=hidden' },
    { path: '/namespaces/vault?confirm=vault&purge=true' },
  ],
  'POST /namespaces/{ns}/restore': [
    { path: '/namespaces/dropped/restore', body: {} },
    { path: '/namespaces/dropped/restore', body: { replace: true } },
  ],
  'GET /namespaces/{ns}/partitions': [{ path: '/namespaces/hidden/partitions' }],
  'POST /namespaces/{ns}/deletions': [
    { path: '/namespaces/hidden/deletions', body: { prefix: 'hidden', deleted: 1 }, tells: false },
  ],
  'GET /namespaces/{ns}/ledger': [{ path: '/namespaces/hidden/ledger?key=hidden-key' }],
  'POST /namespaces/{ns}/ledger/restore': [
    { path: '/namespaces/hidden/ledger/restore', body: { key: 'hidden-key', id: HELD.ledgerId } },
  ],
  'POST /replicate/': [{ path: '/replicate/', body: { records: [RECORD] }, tells: false }],
  'POST /replicate/sync': [{ path: '/replicate/sync', body: { namespace: 'vault' }, tells: false }],
  'GET /replicate/changes': [{ path: '/replicate/changes' }, { path: '/replicate/changes?namespace=vault' }],
  'GET /metrics': [{ path: '/metrics', tells: false }],
  'GET /admin/metrics': [
    { path: '/admin/metrics', tells: false },
    { path: '/admin/metrics?format=summary', tells: false },
  ],
  'GET /admin/history': [{ path: '/admin/history', tells: false }],
  'GET /admin/regions': [{ path: '/admin/regions', tells: false }],
  'GET /admin/rings': [{ path: '/admin/rings?namespace=vault' }],
  'GET /admin/requests': [{ path: '/admin/requests', tells: false }],
  'GET /admin/busy-keys': [{ path: '/admin/busy-keys', tells: false }],
  'GET /admin/machine': [{ path: '/admin/machine', tells: false }],
  'POST /admin/test-alert': [{ path: '/admin/test-alert', body: {}, tells: false }],
  'GET /admin/inspect': [
    { path: '/admin/inspect?key=hidden-key&namespace=vault' },
    { path: '/admin/inspect?key=hidden-key' },
  ],
  'GET /admin/ring': [
    { path: '/admin/ring?key=hidden-key&namespace=vault' },
    { path: '/admin/ring?key=hidden-key', tells: false },
  ],
  'GET /admin/wan': [{ path: '/admin/wan', tells: false }],
  'POST /admin/wan': [{ path: '/admin/wan', body: { heal: true }, tells: false }],
  'GET /admin/upgrade': [{ path: '/admin/upgrade', tells: false }],
  'GET /admin/layout': [{ path: '/admin/layout', tells: false }],
  'POST /admin/layout': [{ path: '/admin/layout', body: { action: 'retire', store: 'eu-1' }, tells: false }],
  'GET /admin/erasure': [{ path: '/admin/erasure', tells: false }],
  'POST /admin/erasure': [{ path: '/admin/erasure', body: { step: 'remove' }, tells: false }],
  'POST /admin/loss': [{ path: '/admin/loss', body: { action: 'accept' }, tells: false }],
  'POST /admin/refill': [{ path: '/admin/refill', body: { store: 'none' }, tells: false }],
  'POST /admin/keep-rows': [{ path: '/admin/keep-rows', body: { store: 'none' }, tells: false }],
  'GET /admin/disputes': [{ path: '/admin/disputes', tells: false }],
  'POST /admin/drop-restored': [{ path: '/admin/drop-restored', body: { store: 'none' }, tells: false }],
  'POST /admin/drop-restored/preview': [
    { path: '/admin/drop-restored/preview', body: { store: 'none' }, tells: false },
  ],
  'POST /admin/start': [{ path: '/admin/start', body: { action: 'alone' }, tells: false }],
  'PUT /admin/layout': [
    { path: '/admin/layout', headers: 'If-Match: "1"\r\n', body: CHANGED_LAYOUT, tells: false },
    { path: '/admin/layout', headers: 'If-Match: "7"\r\n', body: CHANGED_LAYOUT, tells: false },
  ],
  'GET /admin/rebalance': [{ path: '/admin/rebalance', tells: false }],
  'POST /admin/rebalance': [
    { path: '/admin/rebalance', body: { dryRun: true }, tells: false },
    { path: '/admin/rebalance', body: { dryRun: false, version: 1, layout: CHANGED_LAYOUT }, tells: false },
    { path: '/admin/rebalance', body: { action: 'cancel' }, tells: false },
  ],
  'GET /admin/tokens': [{ path: '/admin/tokens' }],
  'POST /admin/tokens': [{ path: '/admin/tokens', body: { name: 'hidden', roles: ['hidden'] } }],
  'DELETE /admin/tokens/{id}': [{ path: `/admin/tokens/${HELD.tokenId}` }],
  'GET /admin/grants': [{ path: '/admin/grants', tells: false }],
  'GET /admin/roles': [{ path: '/admin/roles' }],
  'GET /admin/roles/{name}': [{ path: '/admin/roles/hidden' }],
  'PUT /admin/roles/{name}': [{ path: '/admin/roles/hidden', body: { grants: [] } }],
  'DELETE /admin/roles/{name}': [{ path: '/admin/roles/hidden' }],
  'POST /admin/restore-access': [
    { path: '/admin/restore-access', body: { roles: [{ name: 'hidden', grants: [] }], tokens: [] }, tells: false },
  ],
  'GET /admin/backups': [{ path: '/admin/backups', tells: false }],
  'POST /admin/backups': [{ path: '/admin/backups', body: { target: 'file:///backups' }, tells: false }],
  'POST /admin/restore': [{ path: '/admin/restore', body: { into: 'vault', records: [] }, tells: false }],
  'POST /admin/restore/{ns}': [{ path: '/admin/restore/vault', body: {}, tells: false }],
  'POST /admin/upgrade': [{ path: '/admin/upgrade', body: { action: 'finish' }, tells: false }],
};

/** These return the same response to everybody. */
const PUBLIC: Readonly<Record<string, string>> = {
  'GET /health/live': '{"status":"ok"}',
  'GET /health/ready': '{"status":"ok"}',
  'GET /health/cluster': '{"status":"ok"}',
  'GET /health/': '{"status":"ok"}',
};

let full: Opened;
let empty: Opened;
const ports = new Map<Opened, number>();
/** How many requests Node's reader got. */
let readByNode = 0;

function tlsPort(): TlsPort {
  const system = { clock: systemClock, log: { debug: ignore, info: ignore, warn: ignore, error: ignore } };
  const paths = { ...authority.issue('node', 'IP:127.0.0.1'), ca: authority.rootCertificate };
  const files = new CertificateFiles({ paths, isForPeers: false, ...system });
  const limits = {
    allowsPlain: true,
    handshakeMs: 10_000,
    pendingHandshakesMax: 100,
    clientCertificates: 'optional',
  } as const;
  return new TlsPort({ ...limits, ...system, files, protocols: ['http/1.1'] });
}

/** A busy machine must not make a server reject a request, or close a connection between two. */
const LONG_TIMEOUTS = { queueMsMax: 0, idleTimeoutMs: 600_000 };

beforeAll(async () => {
  [full, empty] = await Promise.all([
    openHttp({ access: RULES, withWan: true, tls: tlsPort(), limits: LONG_TIMEOUTS }),
    openHttp({ access: RULES, withWan: true, tls: tlsPort(), limits: LONG_TIMEOUTS }),
  ]);
  for (const opened of [full, empty]) {
    ports.set(opened, (await opened.http.listen('127.0.0.1', 0)).port);
    opened.http.app.server.prependListener('request', () => readByNode++);
  }
});
afterAll(async () => {
  for (const connection of connections.values()) connection.close();
  for (const { http, access } of [full, empty]) {
    await http.stop(0);
    access.stop();
  }
  await keyServer.close();
  rmSync(directory, { recursive: true, force: true });
});

async function refill(): Promise<void> {
  await Promise.all([full.reset(), empty.reset()]);
  expect(await fill(full.service)).toEqual(HELD);
}

/** A connection that sends one request after the other. A new one for each would spend most of this test on handshakes. */
class Connection {
  /** Whether the server has closed it, or has said that it will. */
  isOver = false;
  readonly #socket: Socket;
  #text = '';
  #onChange = ignore;

  constructor(port: number, secureContext: Shown | undefined) {
    const address = { host: '127.0.0.1', port };
    this.#socket = secureContext ? tls.connect({ ...address, secureContext }) : connect(address);
    this.#socket.setEncoding('latin1').on('error', ignore);
    this.#socket.on('data', (part: string) => {
      this.#text += part;
      this.#onChange();
    });
    this.#socket.on('close', () => {
      this.isOver = true;
      this.#onChange();
    });
  }

  /** Bytes beyond the end of a response would begin the next one, so none goes unseen. */
  async exchange(request: string): Promise<string> {
    this.#socket.write(request);
    while (!this.#hasAnswer(request.startsWith('HEAD '))) {
      if (this.isOver) throw new Error(`the connection closed after ${JSON.stringify(this.#text)}`);
      await new Promise<void>((resolve) => {
        this.#onChange = resolve;
      });
    }
    const response = this.#text;
    this.#text = '';
    if (/^connection: close\r$/im.test(response)) this.close();
    return response;
  }

  close(): void {
    this.isOver = true;
    this.#socket.destroy();
  }

  #hasAnswer(isHeadOnly: boolean): boolean {
    const headEnd = this.#text.indexOf('\r\n\r\n');
    if (headEnd < 0) return false;
    const length = /^content-length: (\d+)/im.exec(this.#text.slice(0, headEnd))?.[1] ?? 0;
    return isHeadOnly || bodyOf(this.#text).length >= Number(length);
  }
}

/** By port, certificate and further headers. A connection that Node's reader has taken over stays with it. */
const connections = new Map<string, Connection>();

function connectionTo(opened: Opened, more: string, credentials: string | Shown): Connection {
  const port = ports.get(opened) as number;
  const shown = typeof credentials === 'string' ? undefined : credentials;
  const name = [port, Object.values(CLIENTS).indexOf(credentials), more].join();
  const known = connections.get(name);
  const connection = known && !known.isOver ? known : new Connection(port, shown);
  connections.set(name, connection);
  return connection;
}

/** Sends one request, and returns the whole response without its time. */
async function toReadResult(
  opened: Opened,
  method: string,
  asked: Asked,
  more: string,
  credentials: string | Shown = '',
): Promise<string> {
  const { path, headers = '', body, type: media = 'application/json' } = asked;
  const content = body === undefined ? '' : JSON.stringify(body);
  const type = body === undefined ? '' : `Content-Type: ${media}\r\nContent-Length: ${content.length}\r\n`;
  const login = typeof credentials === 'string' ? credentials : '';
  const head = `${method} ${path} HTTP/1.1\r\nHost: a\r\nX-Request-Id: same\r\n${headers}${more}${login}${type}\r\n`;
  const response = await connectionTo(opened, more, credentials).exchange(head + content);
  return response.replace(/^Date: .*\r\n/m, '');
}

function ignore(): void {}

const statusOf = (response: string) => Number(response.slice(9, 12));
const bodyOf = (response: string) => response.slice(response.indexOf('\r\n\r\n') + 4);

const READERS = [
  ['plain', '', 0],
  ['other', 'Twice: 1\r\nTwice: 2\r\n', 1],
] as const;

/**
 * The only calls that reach the node for these clients. The guard leaves out of the lists what a client may not see, and lets it
 * look up only a namespace in which it has a permission.
 */
const HARMLESS = ['namespaces.all', 'namespaces.ownerOf', 'drops.restorable', 'access.grants', 'namespaces.find'];

describe('the calls of this test', () => {
  beforeAll(refill);

  it('are all calls of the API', async () => {
    const document = (await full.call('GET', '/openapi.json')).json() as { paths: Record<string, object> };
    const calls = Object.entries(document.paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
    );
    const known = [...Object.keys(CALLS), ...Object.keys(PUBLIC)];
    expect(calls.sort(), 'say for a new call what a client without the right gets').toEqual(known.sort());
  });

  it.each(Object.entries(CALLS))('can reveal something: %s', async (call, requests) => {
    const [method = ''] = call.split(' ');
    for (const asked of requests) {
      const [held, nothing] = await Promise.all(
        [full, empty].map((opened) => toReadResult(opened, method, asked, 'Authorization: Bearer admins\r\n')),
      );
      expect([401, 403], asked.path).not.toContain(statusOf(held as string));
      // A session token differs as soon as one server has had more writes, whatever the request is about.
      const [one, other] = [held, nothing].map((response) => response?.replace(/^meridian-session: .*\r\n/im, ''));
      if (asked.tells ?? true) expect(one, asked.path).not.toBe(other);
      if (method !== 'GET') await refill();
    }
  });
});

describe.each(READERS)('read by the %s HTTP reader, a client', (_reader, again, byNode) => {
  beforeAll(refill);

  describe.each(Object.entries(CLIENTS))('%s', { tags: byNode ? 'ci' : [] }, (_client, credentials) => {
    it('learns nothing from any call', async () => {
      for (const [call, requests] of Object.entries(CALLS)) {
        const [method = ''] = call.split(' ');
        for (const asked of requests) {
          // An administrator has just read the same. No cache may give that to the client.
          if (method === 'GET') await toReadResult(full, method, asked, `${again}Authorization: Bearer admins\r\n`);
          const callsBefore = full.node.namesOfCalls.length;
          readByNode = 0;
          const [held, nothing] = await Promise.all(
            [full, empty].map((opened) => toReadResult(opened, method, asked, again, credentials)),
          );
          // Only the other reader can stream a response.
          expect(readByNode, 'the other reader got the request').toBe(call.endsWith('/watch') ? 2 : 2 * byNode);
          const which = `${method} ${asked.path}`;
          expect(
            full.node.namesOfCalls.slice(callsBefore).filter((name) => !HARMLESS.includes(name)),
            which,
          ).toEqual([]);
          expect(held, which).toBe(nothing);
          expect(held, which).not.toMatch(/hidden-value|meridian_up|"changes"|us-east-1/);
          expect(held, which).toMatch(/"code":"(?:UNAUTHENTICATED|FORBIDDEN)"|"(?:namespaces|grants)":\[/);
        }
      }
    });

    it('learns nothing from the headers of any call', { tags: 'ci' }, async () => {
      for (const call of Object.keys(CALLS).filter((one) => one.startsWith('GET ')))
        for (const asked of CALLS[call] as readonly Asked[]) {
          const [held, nothing] = await Promise.all(
            [full, empty].map((opened) => toReadResult(opened, 'HEAD', asked, again, credentials)),
          );
          expect(held, asked.path).toBe(nothing);
        }
    });

    it('gets only the status from health checks', async () => {
      for (const [call, expected] of Object.entries(PUBLIC)) {
        const response = await toReadResult(full, 'GET', { path: call.slice(4) }, again, credentials);
        expect([statusOf(response), bodyOf(response)]).toEqual([200, expected]);
      }
    });
  });
});
