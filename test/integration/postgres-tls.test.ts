// @module-tag ci

import { once } from 'node:events';
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { connect as connectTls, TLSSocket } from 'node:tls';
import type { StoreName } from '@meridian/core/base/ids';
import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { serverUser } from '@meridian/server/cli/postgres/postgres-programs';
import { parsePostgresUrl } from '@meridian/server/config/postgres-url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Authority, type Certificate } from '../support/certificates.ts';
import { PostgresServer } from '../support/postgres/postgres.ts';
import { put, read } from '../support/postgres/postgres-transactions.ts';
import { systemRandom } from '../support/system-random.ts';

/**
 * The user `shown` logs in with a certificate only, `trusted` with nothing, and all others with a password. The test itself connects without TLS.
 */
const ACCESS = `local all all trust
host postgres all 127.0.0.1/32 scram-sha-256
hostssl all shown 127.0.0.1/32 cert
hostssl all trusted 127.0.0.1/32 trust
hostssl all plain 127.0.0.1/32 password
hostssl all hashed,downgraded 127.0.0.1/32 md5
hostssl all all 127.0.0.1/32 scram-sha-256
`;

describe('a PostgreSQL behind TLS', () => {
  const directory = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
  let authority: Authority;
  let client: Certificate;
  let server: PostgresServer;
  let name: string;

  beforeAll(async () => {
    authority = new Authority(directory);
    const own = authority.issue('server', 'DNS:localhost');
    client = authority.issue('shown');
    const access = join(directory, 'access.conf');
    writeFileSync(access, ACCESS);
    mkdirSync(join(directory, 'sockets'));
    chmodSync(directory, 0o755);
    const user = serverUser();
    if (user) for (const path of [own.key, join(directory, 'sockets')]) chownSync(path, user.uid, user.gid);
    server = await PostgresServer.start({
      settings: {
        ssl: 'on',
        ssl_cert_file: own.certificate,
        ssl_key_file: own.key,
        ssl_ca_file: authority.rootCertificate,
        hba_file: access,
        unix_socket_directories: join(directory, 'sockets'),
      },
    });
    await server.query('CREATE ROLE shown LOGIN SUPERUSER');
    await server.query(`CREATE ROLE trusted LOGIN SUPERUSER; CREATE ROLE plain LOGIN SUPERUSER PASSWORD 'pw';
      CREATE ROLE downgraded LOGIN SUPERUSER PASSWORD 'pw';
      SET password_encryption = md5; CREATE ROLE hashed LOGIN SUPERUSER PASSWORD 'pw'`);
    name = await server.newDatabase();
  });
  afterAll(async () => {
    await server?.remove();
    rmSync(directory, { recursive: true, force: true });
  });

  const options = { storeName: 'us-1' as StoreName, random: systemRandom, clock: systemClock, openMs: 500 };

  /** Opens a store with this URL. Returns `open` or the error message. */
  async function outcome(login: string, host: string, parameters: string, port = server.port): Promise<string> {
    const url = `postgres://${login}@${host}:${port}/${name}?${parameters}`;
    try {
      const database = await openPostgresDatabase({ settings: parsePostgresUrl(url), ...options });
      await put(database, 'k', parameters);
      expect(await read(database, 'k')).toBe(parameters);
      await database.close();
      return 'open';
    } catch (error) {
      return (error as Error).message;
    }
  }
  const withPassword = 'meridian:pass%3Aword';

  it.each([
    ['localhost', 'sslmode=require', 'open'],
    ['localhost', 'sslmode=verify-full', /not signed by a trusted authority.*sslrootcert.*sslmode=require/],
    ['localhost', 'sslmode=verify-full&sslrootcert=CA', 'open'],
    ['127.0.0.1', 'sslmode=verify-full&sslrootcert=CA', /for another host/],
    ['127.0.0.1', 'sslmode=verify-ca&sslrootcert=CA', 'open'],
    ['localhost', 'sslrootcert=system', /not signed by a trusted authority|issuer/],
    ['localhost', 'sslmode=require&channel_binding=require', 'open'],
    ['localhost', 'channel_binding=require', 'open'],
    ['localhost', 'ssl=true&options=-c%20no_such%3D1', /unrecognized configuration parameter "no_such"/],
    ['localhost', 'sslmode=disable', /encryption/],
  ])('is accepted or rejected at %s with %s, like libpq does', async (host, parameters, expected) => {
    const result = await outcome(withPassword, host, parameters.replace('CA', authority.rootCertificate));
    if (typeof expected === 'string') expect(result).toBe(expected);
    else expect(result).toMatch(expected);
  });

  it.each(['trusted', 'plain', 'hashed'])('rejects the login of %s if channel binding is required', async (user) => {
    const withBinding = (binding: string) => outcome(`${user}:pw`, 'localhost', `ssl=true&channel_binding=${binding}`);
    expect(await withBinding('prefer')).toBe('open');
    expect(await withBinding('require')).toContain('channel_binding=require, but the server');
  });

  it('requires channel binding of later connections too', async () => {
    const settings = parsePostgresUrl(
      `postgres://downgraded:pw@localhost:${server.port}/${name}?channel_binding=require`,
    );
    const database = await openPostgresDatabase({ settings, ...options, retryMs: 0 });
    onTestFinished(() => database.close());
    await server.query("SET password_encryption = md5; ALTER ROLE downgraded PASSWORD 'pw'");
    await server.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'downgraded'");
    await expect.poll(() => read(database, 'k').catch(String)).toContain('without SCRAM');
    await expect(put(database, 'k', 'v')).rejects.toThrow('without SCRAM');
    await expect(database.requireVersion(10)).rejects.toThrow('without SCRAM');
  });

  it('notices by channel binding that a relay decrypts the connection', async () => {
    const { certificate, key } = authority.issue('relay', 'DNS:localhost');
    const relay = createServer((near) => {
      const far = connect(server.port, '127.0.0.1');
      near.once('data', (request) => far.write(request));
      far.once('data', (consent) => {
        near.write(consent);
        const node = new TLSSocket(near, { isServer: true, cert: readFileSync(certificate), key: readFileSync(key) });
        pipeline(node, connectTls({ socket: far, rejectUnauthorized: false }), node, () => undefined);
      });
    }).listen(0, '127.0.0.1');
    onTestFinished(() => void relay.close());
    await once(relay, 'listening');
    const { port } = relay.address() as AddressInfo;
    expect(await outcome(withPassword, '127.0.0.1', 'sslmode=require', port)).toBe('open');
    expect(await outcome(withPassword, '127.0.0.1', 'channel_binding=require', port)).toContain('binding check failed');
  });

  it('is reached through the socket that the parameter host names', async () => {
    expect(await outcome(withPassword, '', `host=${join(directory, 'sockets')}`)).toBe('open');
  });

  it('gets the certificate of the node', async () => {
    const { certificate, key } = client;
    expect(await outcome('shown', 'localhost', `sslmode=require&sslcert=${certificate}&sslkey=${key}`)).toBe('open');
    expect(await outcome('shown', 'localhost', 'sslmode=require')).toMatch(/certificate/);
    expect(await outcome('shown', 'localhost', `sslmode=require&sslcert=/none&sslkey=${key}`)).toMatch(
      /the certificate \/none cannot be read \(ENOENT\)/,
    );
  });

  it.each(['', 'sslmode=require', 'sslmode=verify-full&sslrootcert=/none'])(
    'can be used through its Unix socket without encryption, with "%s"',
    async (parameters) => {
      expect(await outcome(withPassword, encodeURIComponent(join(directory, 'sockets')), parameters)).toBe('open');
    },
  );
});
