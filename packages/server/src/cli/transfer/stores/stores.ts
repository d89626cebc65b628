// The stores whose exports `meridian import` decodes.

import { SettingError } from '../../../config/setting-error.ts';
import { decodeCloudflareRow, isCloudflareRow } from './cloudflare.ts';
import { decodeConsulRow, isConsulRow } from './consul.ts';
import { decodeDynamoDbRow, isDynamoDbRow } from './dynamodb.ts';
import { decodeEtcdRow, isEtcdRow } from './etcd.ts';
import { decodeMongoDbRow, isMongoDbRow } from './mongodb.ts';
import { type Fields, hasOnlyFields, type StoreFlags, type StoreName, type StoreRow } from './store-row.ts';

interface Store {
  readonly title: string;
  /** Whether `--key` and `--value` choose among a row's fields. Otherwise a row is one key with its value. */
  readonly hasDocuments: boolean;
  readonly isRow: (row: Fields) => boolean;
  /** @throws RowProblem */
  readonly decode: (row: Fields, flags: StoreFlags) => StoreRow;
}

/** DynamoDB precedes MongoDB, because an item may have an attribute `_id`. */
export const STORES: Readonly<Record<StoreName, Store>> = {
  dynamodb: { title: 'DynamoDB', hasDocuments: true, isRow: isDynamoDbRow, decode: decodeDynamoDbRow },
  mongodb: { title: 'MongoDB', hasDocuments: true, isRow: isMongoDbRow, decode: decodeMongoDbRow },
  consul: { title: 'Consul', hasDocuments: false, isRow: isConsulRow, decode: decodeConsulRow },
  etcd: { title: 'etcd', hasDocuments: false, isRow: isEtcdRow, decode: decodeEtcdRow },
  cloudflare: { title: 'Cloudflare KV', hasDocuments: false, isRow: isCloudflareRow, decode: decodeCloudflareRow },
};

/** The store that wrote this row, or `json` if none did. `undefined` if it fits both Cloudflare KV and Meridian. */
export function formatOfRow(row: Fields, { key, value }: StoreFlags): StoreName | 'json' | undefined {
  const format = (Object.keys(STORES) as StoreName[]).find((name) => STORES[name].isRow(row)) ?? 'json';
  // Rows such as {"key","value","metadata"} are common outside Cloudflare, and the flags say how to read them.
  if (key !== undefined || value !== undefined) return format === 'cloudflare' ? 'json' : format;
  return typeof row.value === 'string' && hasOnlyFields(row, ['key', 'value']) ? undefined : format;
}

/** For a file of another format than DynamoDB's, whose keys would not expire as the user expects. */
export function rejectTtlAttribute(name: string, { ttlAttribute }: StoreFlags): void {
  if (ttlAttribute !== undefined)
    throw new SettingError('--ttl-attribute', `applies only to an export of DynamoDB, which ${name} is not`);
}
