// Decodes a key of `etcdctl get -w json`: https://etcd.io/docs/latest/learning/api/#key-value-pair

import { isUtf8 } from 'node:buffer';
import {
  bytesValue,
  decodeBase64,
  type Fields,
  isBase64,
  NEVER_EXPIRES,
  RowProblem,
  type StoreRow,
} from './store-row.ts';

export function isEtcdRow(row: Fields): boolean {
  return isBase64(row.key) && 'mod_revision' in row;
}

/**
 * etcd omits an empty value, and the lease of a key that has none.
 * @throws RowProblem
 */
export function decodeEtcdRow({ key: encodedKey, value = '', lease = 0 }: Fields): StoreRow {
  const keyBytes = decodeBase64('key', encodedKey);
  if (!isUtf8(keyBytes)) throw new RowProblem('The key is not UTF-8 text, which a key in Meridian must be.');
  const key = keyBytes.toString();
  if (lease !== 0 && lease !== '0')
    throw new RowProblem(
      `${JSON.stringify(key)} is on a lease, and the export does not say when that ends. To keep the remaining time, import from etcd://HOST:PORT.`,
    );
  return { key, value: bytesValue(decodeBase64('value', value)), expiry: NEVER_EXPIRES };
}
