// Decodes a row of `consul kv export`, or of Consul's HTTP API: https://developer.hashicorp.com/consul/api-docs/kv

import {
  bytesValue,
  decodeBase64,
  type Fields,
  hasOnlyFields,
  isBase64,
  NEVER_EXPIRES,
  RowProblem,
  type StoreRow,
} from './store-row.ts';

/** Consul Enterprise adds the last two. */
const EXPORT_FIELDS = ['key', 'flags', 'value', 'namespace', 'partition'];

export function isConsulRow(row: Fields): boolean {
  if ('Key' in row && 'Value' in row && ('LockIndex' in row || typeof row.Flags === 'number')) return true;
  return 'key' in row && typeof row.flags === 'number' && isBase64(row.value) && hasOnlyFields(row, EXPORT_FIELDS);
}

/** @throws RowProblem */
export function decodeConsulRow(row: Fields): StoreRow {
  const { key = row.Key, value = row.Value, flags = row.Flags, Session: session } = row;
  if (typeof key !== 'string') throw new RowProblem('A row of Consul needs a string in "key".');
  if (session)
    throw new RowProblem(
      `${JSON.stringify(key)} is locked by a Consul session, and the export does not say when that ends.`,
    );
  return {
    key,
    // The HTTP API has null for an empty value.
    value: bytesValue(decodeBase64('value', value === null ? '' : value)),
    expiry: NEVER_EXPIRES,
    warning: flags ? 'The field "flags" is not imported, because keys have no flags in Meridian.' : undefined,
  };
}
