// Parses the URL of a Redis server: the cache in front of a PostgreSQL store, or the source of an import.

import { parseDurationMs } from '@meridian/core/base/duration';
import { type DatabaseCertificateFiles, parseUrlPart, percentDecodePart, UrlParameters } from './database-url.ts';
import { bytes, integer, type SettingParser, textMatching } from './setting-kinds.ts';

/** The connection and cache settings of a Redis cache. */
export interface RedisSettings extends DatabaseCertificateFiles {
  /** One server, or seed servers of a cluster, from which the client discovers the others. */
  readonly servers: readonly { readonly host: string; readonly port: number }[];
  readonly isCluster: boolean;
  readonly isTls: boolean;
  readonly user: string | undefined;
  readonly password: string | undefined;
  /** A file with the password, instead of one in the URL. */
  readonly passwordFile: string | undefined;
  readonly database: number;
  /** The maximum age of an entry. */
  readonly ttlMs: number;
  /** Larger records are not cached. */
  readonly valueBytesMax: number;
  /** How long a read waits for the cache. */
  readonly timeoutMs: number;
  /** Prepended to each Redis key. */
  readonly prefix: string;
}

const URL_FORMATS =
  'redis://[user:password@]host[:port][/database], rediss:// with TLS, or redis+cluster://host:port,host:port';
const PARAMETERS = ['ttl', 'value_bytes_max', 'timeout', 'prefix', 'password_file', 'sslrootcert', 'sslcert', 'sslkey'];

const SCHEMES: Readonly<Record<string, { readonly isTls: boolean; readonly isCluster: boolean }>> = {
  redis: { isTls: false, isCluster: false },
  rediss: { isTls: true, isCluster: false },
  'redis+cluster': { isTls: false, isCluster: true },
  'rediss+cluster': { isTls: true, isCluster: true },
};

const DATABASE = textMatching(/^\d{0,5}$/, 'a number after the /');
const PREFIX = textMatching(/^[A-Za-z0-9_.:/-]{1,64}$/, '1 to 64 of the characters A-Z a-z 0-9 _ . : / -');

/**
 * Parses `redis://[user:password@]host[:port][/database]?ttl=60s&value_bytes_max=64KiB&timeout=20ms&prefix=meridian:`,
 * or `rediss` with TLS, or `redis+cluster://[user:password@]host:port,host:port` for a cluster (`rediss+cluster` with
 * TLS). `fallbackPassword` is used if the URL has neither a password nor a password file.
 * @throws Error with a one-line message that omits the password
 */
export function parseRedisUrl(url: string, fallbackPassword?: string): RedisSettings {
  // The pattern rejects an @ after the first / or ?. Such an @ would end a password that contains an unescaped / or ?,
  // and later errors would quote a part of that password as the database or a parameter.
  const [, scheme, login, hosts, path, query] =
    /^([a-z+]+):\/\/(?:([^/?#]*)@)?([^@/?#]*)(?:\/([^@?#]*))?(?:\?([^@#]*))?$/.exec(url) ?? [];
  const kind = SCHEMES[scheme ?? ''];
  if (!kind || !hosts) throw new Error(`expected ${URL_FORMATS}`);
  const servers = hosts.split(',').map((host) => parseServer(host));
  if (servers.length > 1 && !kind.isCluster)
    throw new Error(`several servers need a cluster URL: write ${scheme}+cluster://`);
  const database = parseUrlPart('the database', DATABASE, path ?? '');
  if (kind.isCluster && Number(database) > 0)
    throw new Error('a Redis Cluster only has database 0: remove the database number from the URL');
  const parameters = new UrlParameters(new URLSearchParams(query ?? ''), PARAMETERS);
  const certificates = parameters.certificateFiles();
  if (!kind.isTls && (certificates.rootCertificate ?? certificates.certificate) !== undefined)
    throw new Error(
      `certificates are given, but ${scheme}:// is not encrypted: write redis${kind.isCluster ? 's+cluster' : 's'}://`,
    );
  return {
    servers,
    ...kind,
    ...certificates,
    ...parseLogin(login, parameters.get('password_file'), fallbackPassword),
    database: Number(database),
    ttlMs: parameters.parseOrDefault('ttl', duration(1_000, 3_600_000), 60_000),
    valueBytesMax: parameters.parseOrDefault('value_bytes_max', bytes(1, 1024 * 1024), 64 * 1024),
    timeoutMs: parameters.parseOrDefault('timeout', duration(1, 1_000), 20),
    prefix: parameters.parseOrDefault('prefix', PREFIX, 'meridian:'),
  };
}

function parseServer(text: string): { readonly host: string; readonly port: number } {
  const [, ipv6Address, nameOrIpv4, port] =
    /^(?:\[([0-9a-fA-F:.]+)\]|([A-Za-z0-9._-]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const host = ipv6Address ?? nameOrIpv4;
  if (!host) throw new Error(`expected ${URL_FORMATS}`);
  return { host, port: parseUrlPart('the port', integer(1, 65_535), port ?? '6379') };
}

function parseLogin(
  login: string | undefined,
  passwordFile: string | undefined,
  fallbackPassword: string | undefined,
): Pick<RedisSettings, 'user' | 'password' | 'passwordFile'> {
  const fallback = passwordFile === undefined ? fallbackPassword : undefined;
  if (login === undefined) return { user: undefined, password: fallback, passwordFile };
  if (passwordFile !== undefined && login.includes(':'))
    throw new Error('give either a password or a password_file, not both');
  const [user = '', ...password] = login.split(':');
  if (password.length === 0 && (passwordFile ?? fallback) === undefined)
    throw new Error('expected user:password before the @, or :password alone');
  return {
    user: user === '' ? undefined : percentDecodePart(user, 'the user'),
    password: password.length > 0 ? percentDecodePart(password.join(':'), 'the password') : fallback,
    passwordFile,
  };
}

/** A time with its unit, such as `500ms` or `60s`. */
function duration(minMs: number, maxMs: number): SettingParser<number> {
  return {
    expected: `a time like 500ms or 60s, from ${minMs} to ${maxMs} ms`,
    parse: (text) => {
      const ms = parseDurationMs(text);
      return ms !== undefined && ms >= minMs && ms <= maxMs ? ms : undefined;
    },
  };
}
