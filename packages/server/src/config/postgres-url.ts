import { type CertificateFiles, decodedPart, UrlParameters } from './database-url.ts';
import { isLoopback } from './loopback.ts';
import { choice, integer, matching } from './setting-kinds.ts';

/** The settings in the URL of a PostgreSQL database. Files are only named here, not read. */
export interface PostgresUrl {
  readonly host: string;
  readonly port: number;
  readonly database: string;
  readonly user: string;
  readonly password?: string | undefined;
  readonly passwordFile?: string | undefined;
  readonly tls: { readonly mode: TlsMode } & Partial<CertificateFiles>;
  readonly schema: string;
  readonly poolSize: number;
  readonly statementTimeoutMs: number;
}

export type TlsMode = 'disable' | 'require' | 'verify-ca' | 'verify-full';

const TLS_MODE = choice<TlsMode>('disable', 'require', 'verify-ca', 'verify-full');
const PORT_DEFAULT = 5432;
const SCHEMA = matching(/^(?!pg_)[a-z_][a-z0-9_]{0,62}$/, 'lower-case letters, digits and _, at most 63, not pg_');
const PARAMETERS = [
  'sslmode',
  'sslrootcert',
  'sslcert',
  'sslkey',
  'pool',
  'statement_timeout',
  'schema',
  'password_file',
];

/**
 * Parses `postgres://user:password@host:port/database?sslmode=...&schema=...`. A host that begins with a slash (%2F) is
 * the folder of a Unix socket. Without `sslmode`, connections within this machine are not encrypted, and all others use
 * TLS. The password comes from the URL, or else from `password_file`, or else from PGPASSWORD in `environment`.
 * @throws Error with one line that says what is wrong, without the password
 */
export function parsePostgresUrl(
  text: string,
  environment: { readonly PGPASSWORD?: string | undefined } = {},
): PostgresUrl {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol !== 'postgres:' && url?.protocol !== 'postgresql:') {
    throw new Error('expected postgres://USER:PASSWORD@HOST:PORT/DATABASE, with special characters as %XX');
  }
  const parameters = new UrlParameters(url.searchParams, PARAMETERS);
  const { host, port, database } = addressOf(url);
  const user = decodedPart(url.username, 'the user');
  if (user === '') throw new Error('the URL has no user: postgres://USER@HOST/DATABASE');
  return {
    host,
    port,
    database,
    user,
    ...passwordOf(url, parameters, environment),
    tls: tlsOf(parameters, host),
    schema: parameters.read('schema', SCHEMA, 'meridian'),
    poolSize: parameters.read('pool', integer(1, 1_000), 8),
    statementTimeoutMs: parameters.read('statement_timeout', integer(100, 600_000), 5_000),
  };
}

function addressOf(url: URL): { host: string; port: number; database: string } {
  const host = decodedPart(url.hostname, 'the host').replace(/^\[(.*)\]$/, '$1');
  if (host === '') throw new Error('the URL has no host: postgres://USER@HOST/DATABASE');
  const database = decodedPart(url.pathname.slice(1), 'the database');
  if (database === '' || database.includes('/')) {
    throw new Error('the URL has no database: postgres://USER@HOST/DATABASE');
  }
  return { host, port: url.port === '' ? PORT_DEFAULT : Number(url.port), database };
}

function passwordOf(
  url: URL,
  parameters: UrlParameters,
  { PGPASSWORD }: { readonly PGPASSWORD?: string | undefined },
): { password?: string; passwordFile?: string } {
  const passwordFile = parameters.get('password_file');
  if (url.password !== '') {
    if (passwordFile !== undefined) throw new Error('give either a password or a password_file, not both');
    return { password: decodedPart(url.password, 'the password') };
  }
  if (passwordFile !== undefined) return { passwordFile };
  return PGPASSWORD === undefined || PGPASSWORD === '' ? {} : { password: PGPASSWORD };
}

function tlsOf(parameters: UrlParameters, host: string): PostgresUrl['tls'] {
  const isSystem = parameters.get('sslrootcert') === 'system';
  const mode = parameters.read(
    'sslmode',
    TLS_MODE,
    isSystem ? 'verify-full' : isLoopback(host) ? 'disable' : 'require',
  );
  // Like libpq: PostgreSQL has no TLS on Unix sockets, and nobody else can listen there.
  if (host.startsWith('/')) return { mode: 'disable' };
  // Like libpq: anybody can get a certificate from a public authority for a name of their own.
  if (isSystem && mode !== 'verify-full')
    throw new Error(`sslrootcert=system needs sslmode=verify-full, found ${mode}`);
  const { rootCertificate, certificate, key } = parameters.certificates();
  if (mode === 'disable' && (rootCertificate ?? certificate) !== undefined) {
    throw new Error('certificates are given, but sslmode is disable');
  }
  if (mode === 'verify-ca' && rootCertificate === undefined) throw new Error('sslmode=verify-ca needs sslrootcert');
  return { mode, rootCertificate, certificate, key };
}
