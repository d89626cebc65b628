import { type DatabaseCertificateFiles, percentDecodePart, UrlParameters } from './database-url.ts';
import { isLoopback } from './loopback.ts';
import { type PostgresHost, parsePostgresHosts, splitIntoUrlPerHost } from './postgres-hosts.ts';
import { choice, integer, textMatching } from './setting-kinds.ts';

/** The settings in the URL of a PostgreSQL database. Files are only named here, not read. */
export interface PostgresUrl extends PostgresHost {
  /** The hosts after the first, if the URL lists several. */
  readonly otherHosts?: readonly PostgresHost[] | undefined;
  /** Set by `target_session_attrs=read-write`. */
  readonly needsWritable?: boolean | undefined;
  readonly database: string;
  readonly user: string;
  readonly password?: string | undefined;
  readonly passwordFile?: string | undefined;
  readonly tls: { readonly mode: PostgresTlsMode } & Partial<DatabaseCertificateFiles>;
  readonly channelBinding?: 'prefer' | 'require' | undefined;
  readonly options?: string | undefined;
  readonly applicationName?: string | undefined;
  readonly connectTimeoutMs?: number | undefined;
  /** Set by `pgbouncer=true`: connections go through a pooler. */
  readonly isPooled?: boolean | undefined;
  readonly schema: string;
  readonly poolSize: number;
  readonly statementTimeoutMs: number;
}

export type PostgresTlsMode = 'disable' | 'require' | 'verify-ca' | 'verify-full';

const TLS_MODE = choice<PostgresTlsMode>('disable', 'require', 'verify-ca', 'verify-full');
const CHANNEL_BINDING = choice('disable', 'prefer', 'require');
const TRUE_OR_FALSE = choice('true', 'false');
/** Rejects control characters. A zero byte would end the string early in the connection's startup message. */
const TEXT = textMatching(/^\P{Cc}+$/u, 'text without control characters');
/** The values of `target_session_attrs`. libpq's other values request a standby, which a store cannot use. */
const SESSION_ATTRS = choice('any', 'read-write', 'primary');
const SCHEMA = textMatching(
  /^(?!pg_)[a-z_][a-z0-9_]{0,62}$/,
  'lower-case letters, digits and _, at most 63 characters, not beginning with pg_',
);
const PARAMETERS = [
  'sslmode',
  'sslrootcert',
  'sslcert',
  'sslkey',
  'pool',
  'statement_timeout',
  'schema',
  'password_file',
  'channel_binding',
  'ssl',
  'host',
  'port',
  'target_session_attrs',
  'options',
  'application_name',
  'connect_timeout',
  'pgbouncer',
  // These are meant for other clients. They have no effect here.
  'supa',
  'workaround',
  'connection_limit',
  'uselibpqcompat',
];

/**
 * Parses `postgres://user:password@host:port,host:port/database?sslmode=...&schema=...`. A host that starts with a slash (%2F) is
 * the directory of a Unix socket. Without `sslmode`, connections within this machine are not encrypted, and all others use TLS with a verified certificate.
 * The password comes from the URL, or else from `password_file`, or else from PGPASSWORD in `environment`.
 * @throws Error with a one-line message that omits the password
 */
export function parsePostgresUrl(
  text: string,
  environment: { readonly PGPASSWORD?: string | undefined } = {},
): PostgresUrl {
  const urls = splitIntoUrlPerHost(text);
  const [url] = urls;
  if (url?.protocol !== 'postgres:' && url?.protocol !== 'postgresql:') {
    throw new Error('expected postgres://USER:PASSWORD@HOST:PORT/DATABASE, with special characters as %XX');
  }
  const parameters = new UrlParameters(url.searchParams, PARAMETERS);
  const [first, ...others] = parsePostgresHosts(urls, parameters);
  const database = parseDatabaseName(url);
  const user = percentDecodePart(url.username, 'the user');
  if (user === '') throw new Error('the URL has no user: postgres://USER@HOST/DATABASE');
  const tls = parseTlsSettings(parameters, [first, ...others]);
  return {
    ...first,
    otherHosts: others.length > 0 ? others : undefined,
    database,
    user,
    ...choosePassword(url, parameters, environment),
    tls,
    channelBinding: parseChannelBinding(parameters, tls.mode),
    ...parseConnectionOptions(parameters),
    schema: parameters.parseOrDefault('schema', SCHEMA, 'meridian'),
    poolSize: parameters.parseOrDefault('pool', integer(1, 1_000), 8),
    statementTimeoutMs: parameters.parseOrDefault('statement_timeout', integer(100, 600_000), 5_000),
  };
}

function parseConnectionOptions(
  parameters: UrlParameters,
): Pick<PostgresUrl, 'options' | 'applicationName' | 'connectTimeoutMs' | 'isPooled' | 'needsWritable'> {
  const seconds = parameters.parseOptional('connect_timeout', integer(1, 600));
  return {
    options: parameters.parseOptional('options', TEXT),
    applicationName: parameters.parseOptional('application_name', TEXT),
    connectTimeoutMs: seconds === undefined ? undefined : seconds * 1_000,
    needsWritable: parameters.parseOptional('target_session_attrs', SESSION_ATTRS) === 'read-write' ? true : undefined,
    isPooled: parameters.parseOptional('pgbouncer', TRUE_OR_FALSE) === 'true' ? true : undefined,
  };
}

function parseChannelBinding(parameters: UrlParameters, mode: PostgresTlsMode): PostgresUrl['channelBinding'] {
  const binding = parameters.parseOrDefault('channel_binding', CHANNEL_BINDING, 'disable');
  if (binding === 'require' && mode === 'disable')
    throw new Error('channel_binding=require needs TLS, so it works neither with sslmode=disable nor on a Unix socket');
  return binding === 'disable' || mode === 'disable' ? undefined : binding;
}

function parseDatabaseName(url: URL): string {
  const database = percentDecodePart(url.pathname.slice(1), 'the database');
  if (database === '' || database.includes('/')) {
    throw new Error('the URL has no database: postgres://USER@HOST/DATABASE');
  }
  return database;
}

function choosePassword(
  url: URL,
  parameters: UrlParameters,
  { PGPASSWORD }: { readonly PGPASSWORD?: string | undefined },
): { password?: string; passwordFile?: string } {
  const passwordFile = parameters.get('password_file');
  if (url.password !== '') {
    if (passwordFile !== undefined) throw new Error('give either a password or a password_file, not both');
    return { password: percentDecodePart(url.password, 'the password') };
  }
  if (passwordFile !== undefined) return { passwordFile };
  return PGPASSWORD === undefined || PGPASSWORD === '' ? {} : { password: PGPASSWORD };
}

function parseTlsSettings(parameters: UrlParameters, hosts: readonly PostgresHost[]): PostgresUrl['tls'] {
  const isSocket = (host: string): boolean => host.startsWith('/');
  const usesSystemCas = parameters.get('sslrootcert') === 'system';
  const hasSsl = parameters.parseOptional('ssl', choice('true')) !== undefined;
  const needsTls = hasSsl || parameters.get('channel_binding') === 'require';
  const isRemote = hosts.some(({ host }) => !isSocket(host) && !isLoopback(host));
  const mode = parameters.parseOrDefault(
    'sslmode',
    TLS_MODE,
    usesSystemCas || isRemote ? 'verify-full' : needsTls ? 'require' : 'disable',
  );
  if (hasSsl && mode === 'disable')
    throw new Error('ssl is true, but sslmode is disable: remove one of the two from the URL');
  // As in libpq: PostgreSQL has no TLS on Unix sockets, where nobody else can eavesdrop.
  if (hosts.every(({ host }) => isSocket(host))) return { mode: 'disable' };
  // As in libpq, the host name must be verified, because anybody can get a certificate from a public CA for their own name.
  if (usesSystemCas && mode !== 'verify-full')
    throw new Error(`sslrootcert=system needs sslmode=verify-full, found ${mode}`);
  const { rootCertificate, certificate, key } = parameters.certificateFiles();
  if (mode === 'disable' && (rootCertificate ?? certificate) !== undefined) {
    throw new Error(
      'certificates are given, but sslmode is disable: set sslmode=verify-full, or remove them from the URL',
    );
  }
  if (mode === 'verify-ca' && rootCertificate === undefined) throw new Error('sslmode=verify-ca needs sslrootcert');
  return { mode, rootCertificate, certificate, key };
}
