// Parses the list of hosts in a PostgreSQL URL.

import { parseUrlPart, percentDecodePart, type UrlParameters } from './database-url.ts';
import { integer } from './setting-kinds.ts';

export interface PostgresHost {
  /** A name, an IP address, or the directory of a Unix socket. */
  readonly host: string;
  readonly port: number;
}

const PORT = integer(1, 65_535);
const PORT_DEFAULT = 5432;
/** The hosts are between the credentials, which end at the last @, and the path. */
const HOSTS = /^([^/?#]*\/\/(?:[^/?#]*@)?)([^/?#]*)(.*)$/s;
/** libpq allows an empty host if the parameter `host` names one, as Cloud SQL does. `URL` needs a placeholder for it. */
const NO_HOST = /^(?=(:\d+)?$)/;

/** Splits `postgres://user@a:1,b:2/db` into one URL per host, because `URL` allows only one. Empty if any is malformed. */
export function splitIntoUrlPerHost(text: string): readonly URL[] {
  const [, login = text, hosts = '', rest = ''] = HOSTS.exec(text) ?? [];
  if (hosts.includes(', ') || /^[^?]*,\s*postgres(ql)?:\/\//.test(text))
    throw new Error('list several hosts in one URL, without spaces: postgres://USER@HOST1,HOST2/DATABASE');
  const hostsOrPlaceholder = /[?&]host=/.test(rest) ? hosts.replace(NO_HOST, 'localhost') : hosts;
  const urls = hostsOrPlaceholder.split(',').map((host) => URL.parse(login + host + rest));
  return urls.every((url) => url !== null) ? urls : [];
}

/**
 * As in libpq, the query parameters `host` and `port` are lists that override the URL's hosts and ports, and a single
 * port applies to all hosts.
 */
export function parsePostgresHosts(
  urls: readonly URL[],
  parameters: UrlParameters,
): readonly [PostgresHost, ...PostgresHost[]] {
  const names =
    parameters.get('host')?.split(',') ?? urls.map(({ hostname }) => percentDecodePart(hostname, 'the host'));
  const ports = parameters.get('port')?.split(',') ?? urls.map(({ port }) => port);
  if (ports.length > 1 && ports.length !== names.length)
    throw new Error(`the URL has ${ports.length} ports: give one for all hosts, or one per host`);
  const [first, ...others] = names.map((name, at) => {
    const port = ports[at] ?? ports[0];
    return { host: name.replace(/^\[(.*)\]$/, '$1'), port: port ? parseUrlPart('port', PORT, port) : PORT_DEFAULT };
  });
  if (!first || names.includes('')) throw new Error('the URL has no host: postgres://USER@HOST/DATABASE');
  return [first, ...others];
}
