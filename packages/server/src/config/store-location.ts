// Interprets a node's `store` field in the cluster file: a directory for an embedded store, or a PostgreSQL URL.

import { type PostgresUrl, parsePostgresUrl } from './postgres-url.ts';

/** A store's location: a directory, or a database that several nodes can share. */
export type StoreLocation =
  | { readonly kind: 'folder' }
  /** `database` is the same for all URLs that address the same data, regardless of the user and the order of hosts. */
  | { readonly kind: 'postgres'; readonly database: string };

const EXPLICIT_PATH = /^\.{0,2}\//;
/**
 * Unsupported ways to name a database: a URL within other text, pairs like `host=db`, a `psql` command, or a variable.
 * Treating such a text as a directory would silently put the data on the node's own disk.
 */
const LOOKS_LIKE_DATABASE = /:\/\/|^[\w ]+=|^psql |^\$/;

/** Returns `undefined` if the text matches no storage engine. */
export function parseStoreLocation(store: string): StoreLocation | undefined {
  if (!/^postgres(ql)?:/i.test(store))
    return EXPLICIT_PATH.test(store) || !LOOKS_LIKE_DATABASE.test(store) ? { kind: 'folder' } : undefined;
  try {
    return { kind: 'postgres', database: identityOf(parsePostgresUrl(store)) };
  } catch {
    // The cluster file's validation reports what is wrong with the URL.
    return { kind: 'postgres', database: store };
  }
}

/**
 * A text that identifies the data that a URL addresses. Some providers serve many PostgreSQL clusters at one address,
 * so it includes what selects the cluster: a suffix of the user name at Supabase, and an option at other providers.
 */
function identityOf({ host, port, otherHosts = [], database, schema, user, options = '' }: PostgresUrl): string {
  const project = host.endsWith('.pooler.supabase.com') ? /\.([^.]+)$/.exec(user)?.[1] : undefined;
  const cluster = project ?? /(?:cluster|endpoint|project|reference)=(\S+)/.exec(options)?.[1];
  const hosts = [{ host, port }, ...otherHosts].map((one) => `${one.host}:${one.port}`).sort();
  return `${cluster === undefined ? '' : `${cluster}@`}${hosts.join()}/${database}#${schema}`;
}

/** The identity of the store's database, or `undefined` if the store is not in a database. */
export function databaseIdentityOf(store: string): string | undefined {
  const location = parseStoreLocation(store);
  return location?.kind === 'postgres' ? location.database : undefined;
}
