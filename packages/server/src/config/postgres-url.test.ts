import { describe, expect, it } from 'vitest';
import { describeDatabase } from '../adapters/postgres/settings.ts';
import { parsePostgresUrl } from './postgres-url.ts';
import { databaseIdentityOf } from './store-location.ts';

describe('the URL of a PostgreSQL database', () => {
  it('needs only user, host and database', () => {
    expect(parsePostgresUrl('postgres://meridian@localhost/kv')).toEqual({
      host: 'localhost',
      port: 5432,
      database: 'kv',
      user: 'meridian',
      tls: { mode: 'disable' },
      schema: 'meridian',
      poolSize: 8,
      statementTimeoutMs: 5_000,
    });
  });

  it('can contain every setting', () => {
    const url =
      'postgresql://m%40x:p%3A%2F%20@db.example:6432/my%20kv?sslmode=verify-full&sslrootcert=/ca.pem&sslcert=/c.pem' +
      '&sslkey=/k.pem&pool=20&statement_timeout=2500&schema=eu_1';
    expect(parsePostgresUrl(url)).toEqual({
      host: 'db.example',
      port: 6432,
      database: 'my kv',
      user: 'm@x',
      password: 'p:/ ',
      tls: { mode: 'verify-full', rootCertificate: '/ca.pem', certificate: '/c.pem', key: '/k.pem' },
      schema: 'eu_1',
      poolSize: 20,
      statementTimeoutMs: 2_500,
    });
    expect(describeDatabase(parsePostgresUrl(url))).toBe('db.example:6432/my kv');
    expect(describeDatabase(parsePostgresUrl('postgres://m:secret@[::1]:5433/kv'))).toBe('[::1]:5433/kv');
  });

  it.each([
    ['postgres://m@127.0.0.1/kv', 'disable'],
    ['postgres://m@[::1]/kv', 'disable'],
    ['postgres://m@db.example/kv', 'verify-full'],
    ['postgres://m@127.0.0.1.example/kv', 'verify-full'],
    ['postgres://m@127.1.2.3/kv', 'disable'],
    ['postgres://m@10.0.0.1/kv', 'verify-full'],
    ['postgres://m@db.example/kv?ssl=true', 'verify-full'],
    ['postgres://m@db.example/kv?sslmode=require', 'require'],
    ['postgres://m@db.example/kv?sslmode=disable', 'disable'],
    ['postgres://m@%2Frun%2Fpostgresql/kv', 'disable'],
    ['postgres://m@%2Frun%2Fpostgresql/kv?sslmode=verify-full&sslrootcert=/ca.pem', 'disable'],
    ['postgres://m@localhost/kv?channel_binding=require', 'require'],
    ['postgres://m@/kv?host=/run,localhost', 'disable'],
    ['postgres://m@/kv?host=/run,db.example', 'verify-full'],
    ['postgres://m@localhost/kv?sslrootcert=system', 'verify-full'],
  ])('goes over TLS unless it stays on this machine, or says otherwise: %s', (url, mode) => {
    expect(parsePostgresUrl(url).tls.mode).toBe(mode);
  });

  it.each([
    ['Neon', 'h/kv?sslmode=require&channel_binding=require', { channelBinding: 'require' }],
    ['Neon', 'h/kv?options=endpoint%3Dep-1&connect_timeout=15', { options: 'endpoint=ep-1', connectTimeoutMs: 15_000 }],
    ['Supabase', 'h:6543/postgres?pgbouncer=true&connection_limit=1', { isPooled: true }],
    ['Supabase', 'h:6543/postgres?sslmode=require&supa=base-pooler.x', { port: 6543 }],
    ['Supabase', 'h/postgres?sslmode=require&uselibpqcompat=true', { tls: { mode: 'require' } }],
    ['RDS', 'h/kv?sslmode=verify-full&sslrootcert=bundle.pem', { tls: { rootCertificate: 'bundle.pem' } }],
    ['Cloud SQL', '/kv?host=/cloudsql/p:r:i', { host: '/cloudsql/p:r:i', password: 'pw', tls: { mode: 'disable' } }],
    [
      'Cloud SQL',
      'localhost/kv?host=10.0.0.1&port=5433',
      { host: '10.0.0.1', port: 5433, tls: { mode: 'verify-full' } },
    ],
    ['CockroachDB Cloud', 'h:26257/kv?sslmode=verify-full&options=--cluster%3Da-1', { options: '--cluster=a-1' }],
    ['CockroachDB', 'localhost:26257/kv?ssl=true', { tls: { mode: 'require' } }],
  ])('is taken as %s writes it: %s', (_host, rest, settings) => {
    expect(parsePostgresUrl(`postgresql://m:pw@${rest}`)).toMatchObject(settings);
  });

  it.each([
    ['m.one@a.pooler.supabase.com/kv', 'm.two@a.pooler.supabase.com/kv', false],
    ['m.one@a.pooler.supabase.com/kv', 'n.one@a.pooler.supabase.com/kv', true],
    ['m.one@h/kv', 'm.two@h/kv?options=-c%20jit=off', true],
    ['m@h/kv?options=--cluster=one', 'm@h/kv?options=--cluster=two', false],
    ['m@localhost/kv?host=/one', 'm@localhost/kv?host=/two', false],
    ['m@/kv?host=/one', 'n@%2Fone/kv', true],
  ])('says whether %s and %s are one store', (one, other, isSame) => {
    expect(databaseIdentityOf(`postgres://${one}`) === databaseIdentityOf(`postgres://${other}`)).toBe(isSame);
  });

  it('contains the password, or else it comes from a file or PGPASSWORD', () => {
    const environment = { PGPASSWORD: 'from the environment' };
    const of = (url: string) => {
      const { password, passwordFile } = parsePostgresUrl(url, environment);
      return { password, passwordFile };
    };
    expect(of('postgres://m:own@h/kv')).toEqual({ password: 'own' });
    expect(of('postgres://m@h/kv?password_file=/run/pw')).toEqual({ passwordFile: '/run/pw' });
    expect(of('postgres://m@h/kv')).toEqual({ password: 'from the environment' });
  });

  it.each([
    ['', 'expected postgres://'],
    ['mysql://m:hush@h/kv', 'expected postgres://'],
    ['postgres://m:hu#sh@h/kv', 'expected postgres://'],
    ['postgres://m:hush@h:99999/kv', 'expected postgres://'],
    ['postgres://:hush@h/kv', 'no user'],
    ['postgres://m:hush@/kv', ''],
    ['postgres://m:hush@h', 'no database'],
    ['postgres://m:hush@h/a/b', 'no database'],
    ['postgres://m:%zz@h/kv', 'the password in the URL has a %'],
    ['postgres://m:hush@h/kv?sslmod=disable', 'unknown parameter "sslmod": expected one of sslmode, '],
    ['postgres://m:hush@h/kv?sslmode=prefer', 'sslmode is "prefer": expected one of disable, '],
    ['postgres://m:hush@h/kv?channel_binding=require&sslmode=disable', 'channel_binding=require needs TLS'],
    ['postgres://m:hush@/kv?channel_binding=require&host=/run', 'channel_binding=require needs TLS'],
    ['postgres://m:hush@h/kv?channel_binding=required', 'channel_binding is "required"'],
    ['postgres://m:hush@h/kv?ssl=true&sslmode=disable', 'ssl is true, but sslmode is disable'],
    ['postgres://m:hush@h/kv?options=a%00b', 'without control characters'],
    ['postgres://m:hush@h/kv?pool=0', 'pool is "0": expected a whole number from 1 to 1000'],
    ['postgres://m:hush@h/kv?pool=8&pool=9', 'pool is given twice'],
    ['postgres://m:hush@h/kv?statement_timeout=1.5', 'statement_timeout is "1.5"'],
    ['postgres://m:hush@h/kv?schema=', 'schema is empty'],
    ['postgres://m:hush@h/kv?schema=a%22b', 'schema is'],
    ['postgres://m:hush@h/kv?schema=pg_x', 'schema is "pg_x"'],
    ['postgres://m:hush@h/kv?sslcert=/c.pem', 'sslcert and sslkey must be used together'],
    ['postgres://m:hush@h/kv?sslmode=verify-ca', 'sslmode=verify-ca needs sslrootcert'],
    ['postgres://m:hush@h/kv?sslmode=disable&sslrootcert=/ca.pem', 'sslmode is disable'],
    ['postgres://m:hush@h/kv?sslmode=require&sslrootcert=system', 'needs sslmode=verify-full, found require'],
    ['postgres://m:hush@%2Frun/kv?sslmode=never', 'sslmode is "never"'],
    ['postgres://m:hush@h/kv?password_file=/f', 'give either a password or a password_file, not both'],
  ])('is rejected in one line without its password: %s', (url, words) => {
    let message = '';
    try {
      parsePostgresUrl(url);
    } catch (error) {
      message = (error as Error).message;
    }
    expect(message).not.toBe('');
    expect(message).toContain(words);
    expect(message).not.toMatch(/hush|hu#sh|%zz|\n/);
  });
});

describe('a URL with several hosts', () => {
  it.each([
    ['m:a,b@c@one:1,two,[::1]:3/kv', 'one:1,two:5432,[::1]:3/kv'],
    ['m@one,two:2/kv?target_session_attrs=primary', 'one:5432,two:2/kv'],
    ['m@/kv?host=one,two&port=1,2', 'one:1,two:2/kv'],
    ['m@one,two/kv?port=7', 'one:7,two:7/kv'],
  ])('is read as libpq reads it: %s', (url, place) => {
    expect(describeDatabase(parsePostgresUrl(`postgres://${url}`))).toBe(place);
  });

  it.each([
    ['m@one,/kv', 'expected postgres://'],
    ['m@one, two/kv', 'in one URL'],
    ['m@one/kv,postgres://m@two/kv', 'in one URL'],
    ['m@/kv?host=one,', 'no host'],
    ['m@one,two/kv?port=1,2,3', '3 ports'],
    ['m@one,two/kv?target_session_attrs=standby', 'read-write'],
  ])('is rejected: %s', (url, reason) => {
    expect(() => parsePostgresUrl(`postgres://${url}`)).toThrow(reason);
  });

  it('uses TLS if any host is another machine', () => {
    expect(parsePostgresUrl('postgres://m@localhost,two/kv').tls.mode).toBe('verify-full');
  });

  it('names the same store in any order', () => {
    expect(databaseIdentityOf('postgres://m@one,two/kv')).toBe(databaseIdentityOf('postgres://m@two,one:5432/kv'));
  });
});
