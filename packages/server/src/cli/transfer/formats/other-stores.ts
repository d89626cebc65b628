// Recognizes export files of Consul, etcd, DynamoDB and MongoDB, and suggests how to convert them for `import`.

import type { ColumnFlags } from '../columns.ts';
import { type InputFile, jqCommand } from './jq-command.ts';

interface StoreExport {
  readonly store: string;
  /** Matches the start of such a file. */
  readonly begins: RegExp;
  /** The `jq` program that converts the file to rows. */
  readonly jq: string;
  /** The `--key` to suggest, unless the user has specified one. `ATTRIBUTE` is a placeholder. */
  readonly key?: string;
  /** A warning about what happens to expiring keys. The export does not include their expiry times. */
  readonly ends: string;
}

/** MongoDB's primary key field. */
const ID = '_id';
const BASE64_TEXT_FIELDS = 'encoding: "base64", contentType: "text/plain", ttl: null';
const BASE64 = '(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?';
/** Matches the start of a DynamoDB item, whose values are wrapped in their types, such as `{"name":{"S":"Tea"}}`. */
const DYNAMODB_ATTRIBUTE = String.raw`\{\s*"[^"]*"\s*:\s*\{\s*"(?:S|N|B|BOOL|NULL|M|L|SS|NS|BS)"\s*:`;

/** The `jq` program that removes DynamoDB's type wrappers. It keeps long numbers as text, because `jq` rounds them. */
const DYNAMODB_TO_PLAIN_JSON =
  'def n: if length > 15 then . else tonumber end; ' +
  'def v: to_entries[0] | .key as $t | .value | ' +
  'if $t == "M" then map_values(v) elif $t == "L" then map(v) elif $t == "N" then n elif $t == "NS" then map(n) ' +
  'elif $t == "NULL" then null else . end; ' +
  '(.Items[]?, .Item) | values | map_values(v)';

/** Export formats with their own value encoding, which `import` would store without decoding. */
const EXPORTS: readonly StoreExport[] = [
  {
    store: 'Consul',
    begins: new RegExp(
      String.raw`^\s*\[\s*\{(\s*"key"\s*:\s*"(?:[^"\\]|\\.)*",\s*"flags"\s*:\s*\d+,\s*"value"\s*:\s*"${BASE64}("|$)|(?=[^{}]*"LockIndex"\s*:)(?=[^{}]*"ModifyIndex"\s*:))`,
    ),
    jq: `.[] | select((.Session // "") == "") | {key: (.key // .Key), value: (.value // .Value // ""), ${BASE64_TEXT_FIELDS}}`,
    ends: 'Keys locked by a Consul session would never expire in Meridian. The following command leaves them out if the file names their session, which "consul kv export" does not.',
  },
  {
    store: 'etcd',
    begins: /^\s*\{\s*"header"\s*:\s*\{[^{}]*\}\s*,\s*"kvs"\s*:\s*\[/,
    jq: `.kvs[] | select((.lease // 0 | tostring) == "0") | {key: (.key | @base64d), value: (.value // ""), ${BASE64_TEXT_FIELDS}}`,
    ends: 'Keys on a lease, such as locks, would never expire in Meridian, so the following command leaves them out.',
  },
  {
    store: 'DynamoDB',
    begins: new RegExp(
      String.raw`^\s*\{\s*("Items"\s*:\s*\[\s*${DYNAMODB_ATTRIBUTE}|"Item"\s*:\s*${DYNAMODB_ATTRIBUTE})`,
    ),
    jq: DYNAMODB_TO_PLAIN_JSON,
    key: 'ATTRIBUTE',
    ends: 'An attribute for the time to live becomes a plain field, and does not expire the value.',
  },
  {
    store: 'MongoDB',
    begins: /^\s*(\[\s*)?\{\s*"_id"\s*:\s*\{\s*"\$oid"/,
    jq: 'if type == "array" then .[] else . end | ._id |= (."$oid"? // .)',
    // With another field as the key, the rows can be imported as they are.
    key: ID,
    ends: 'A field with a TTL index becomes a plain field, and does not expire the value.',
  },
];

/** Explains how to convert another store's export, or returns `undefined` if the text is not such an export. */
export function adviseOnOtherStoreExport(
  text: string,
  file: InputFile,
  { key: keyFlag }: ColumnFlags,
): string | undefined {
  const storeExport = EXPORTS.find(({ begins, key }) => begins.test(text) && (key !== ID || (keyFlag ?? ID) === ID));
  if (!storeExport) return undefined;
  const flags = storeExport.key === undefined || keyFlag !== undefined ? '' : ` --key ${storeExport.key}`;
  return `The file is an export of ${storeExport.store}. ${storeExport.ends} Convert it: ${jqCommand(storeExport.jq, file, flags)}`;
}
