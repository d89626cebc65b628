/** Where a store is: in a folder, or in a database that several nodes can share. */
export type StorePlace =
  | { readonly kind: 'folder' }
  /** `database` is the same for all URLs of the same data, with whichever user. */
  | { readonly kind: 'postgres'; readonly database: string };

const POSTGRES_PORT = '5432';
const POSTGRES_SCHEMA = 'meridian';

/** Returns `undefined` if no engine fits. */
export function storePlace(store: string): StorePlace | undefined {
  const scheme = /^([a-z][a-z0-9+.-]*):/i.exec(store)?.[1]?.toLowerCase();
  if (scheme === undefined) return { kind: 'folder' };
  if (scheme !== 'postgres' && scheme !== 'postgresql') return store.includes('://') ? undefined : { kind: 'folder' };
  const url = URL.parse(store);
  const schema = url?.searchParams.get('schema') ?? POSTGRES_SCHEMA;
  // Wrong URLs are reported by `parsePostgresUrl`.
  const place = url ? `${url.hostname}:${url.port || POSTGRES_PORT}${url.pathname}#${schema}` : store;
  return { kind: 'postgres', database: place };
}

/** `undefined` unless the store is in a database. */
export function databaseOf(store: string): string | undefined {
  const place = storePlace(store);
  return place?.kind === 'postgres' ? place.database : undefined;
}
