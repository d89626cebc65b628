// @module-tag ci

import { chmodSync, chownSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { StoreName } from '@meridian/core/base/ids';
import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { serverUser } from '@meridian/server/cli/postgres/postgres-programs';
import { parsePostgresUrl } from '@meridian/server/config/postgres-url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Authority, type Certificate } from '../support/certificates.ts';
import { PostgresServer } from '../support/postgres.ts';
import { put, read } from '../support/postgres-transactions.ts';
import { systemRandom } from '../support/system-random.ts';

/**
 * The user `shown` logs in with a certificate only, all others with a password. The test itself connects without TLS.
 */
const ACCESS = `local all all trust
host postgres all 127.0.0.1/32 scram-sha-256
hostssl all shown 127.0.0.1/32 cert
hostssl all all 127.0.0.1/32 scram-sha-256
`;

describe('a PostgreSQL behind TLS', () => {
  const folder = mkdtempSync(join(tmpdir(), 'meridian-tls-'));
  let authority: Authority;
  let client: Certificate;
  let server: PostgresServer;
  let name: string;

  beforeAll(async () => {
    authority = new Authority(folder);
    const own = authority.issue('server', 'DNS:localhost');
    client = authority.issue('shown');
    const access = join(folder, 'access.conf');
    writeFileSync(access, ACCESS);
    mkdirSync(join(folder, 'sockets'));
    chmodSync(folder, 0o755);
    const user = serverUser();
    if (user) for (const path of [own.key, join(folder, 'sockets')]) chownSync(path, user.uid, user.gid);
    server = await PostgresServer.start({
      settings: {
        ssl: 'on',
        ssl_cert_file: own.certificate,
        ssl_key_file: own.key,
        ssl_ca_file: authority.rootCertificate,
        hba_file: access,
        unix_socket_directories: join(folder, 'sockets'),
      },
    });
    await server.query('CREATE ROLE shown LOGIN SUPERUSER');
    name = await server.newDatabase();
  });
  afterAll(async () => {
    await server?.remove();
    rmSync(folder, { recursive: true, force: true });
  });

  /** Opens a store with this URL. Returns `open` or the error message. */
  async function outcome(login: string, host: string, parameters: string): Promise<string> {
    const url = `postgres://${login}@${host}:${server.port}/${name}?${parameters}`;
    const options = { storeName: 'us-1' as StoreName, random: systemRandom, clock: systemClock, openMs: 500 };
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
    ['localhost', 'sslmode=verify-full', /not signed by a trusted authority|issuer/],
    ['localhost', 'sslmode=verify-full&sslrootcert=CA', 'open'],
    ['127.0.0.1', 'sslmode=verify-full&sslrootcert=CA', /for another host/],
    ['127.0.0.1', 'sslmode=verify-ca&sslrootcert=CA', 'open'],
    ['localhost', 'sslrootcert=system', /not signed by a trusted authority|issuer/],
    ['localhost', 'sslmode=disable', /encryption/],
  ])('is accepted or refused at %s with %s, like libpq does', async (host, parameters, expected) => {
    const result = await outcome(withPassword, host, parameters.replace('CA', authority.rootCertificate));
    if (typeof expected === 'string') expect(result).toBe(expected);
    else expect(result).toMatch(expected);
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
      expect(await outcome(withPassword, encodeURIComponent(join(folder, 'sockets')), parameters)).toBe('open');
    },
  );
});
