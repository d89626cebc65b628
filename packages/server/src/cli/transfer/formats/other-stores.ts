import type { ColumnFlags } from '../columns.ts';
import { type InputFile, jqCommand } from './jq-command.ts';

interface StoreExport {
  readonly store: string;
  /** How such a file begins. */
  readonly begins: RegExp;
  /** The program that makes rows of it. */
  readonly jq: string;
  /** The field with the key, unless the user has named one. */
  readonly key?: string;
  /** What becomes of keys that would end. The export does not say when. */
  readonly ends: string;
}

/** MongoDB's own key. */
const ID = '_id';
const TEXT = 'encoding: "base64", contentType: "text/plain", ttl: null';
const BASE64 = '(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?';
/** A value with its type, such as `{"S":"Tea"}`. */
const TYPED = String.raw`\{\s*"[^"]*"\s*:\s*\{\s*"(?:S|N|B|BOOL|NULL|M|L|SS|NS|BS)"\s*:`;

/** `jq` rounds long numbers, so these stay text. */
const UNTYPED =
  'def n: if length > 15 then . else tonumber end; ' +
  'def v: to_entries[0] | .key as $t | .value | ' +
  'if $t == "M" then map_values(v) elif $t == "L" then map(v) elif $t == "N" then n elif $t == "NS" then map(n) ' +
  'elif $t == "NULL" then null else . end; ' +
  '(.Items[]?, .Item) | values | map_values(v)';

/** Exports whose values are encoded in a way of their own, which `import` would store as it is. */
const EXPORTS: readonly StoreExport[] = [
  {
    store: 'Consul',
    begins: new RegExp(
      String.raw`^\s*\[\s*\{(\s*"key"\s*:\s*"(?:[^"\\]|\\.)*",\s*"flags"\s*:\s*\d+,\s*"value"\s*:\s*"${BASE64}("|$)|(?=[^{}]*"LockIndex"\s*:)(?=[^{}]*"ModifyIndex"\s*:))`,
    ),
    jq: `.[] | select((.Session // "") == "") | {key: (.key // .Key), value: (.value // .Value // ""), ${TEXT}}`,
    ends: 'Locks of sessions would stay for ever. The command leaves them out if the file marks them, which "consul kv export" does not.',
  },
  {
    store: 'etcd',
    begins: /^\s*\{\s*"header"\s*:\s*\{[^{}]*\}\s*,\s*"kvs"\s*:\s*\[/,
    jq: `.kvs[] | select((.lease // 0 | tostring) == "0") | {key: (.key | @base64d), value: (.value // ""), ${TEXT}}`,
    ends: 'Keys on a lease, such as locks, would stay for ever, so the command leaves them out.',
  },
  {
    store: 'DynamoDB',
    begins: new RegExp(String.raw`^\s*\{\s*("Items"\s*:\s*\[\s*${TYPED}|"Item"\s*:\s*${TYPED})`),
    jq: UNTYPED,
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

/** Says how to convert an export of another store, or returns `undefined` if the text is none. */
export function problemOfExport(text: string, file: InputFile, { key: named }: ColumnFlags): string | undefined {
  const found = EXPORTS.find(({ begins, key }) => begins.test(text) && (key !== ID || (named ?? ID) === ID));
  if (!found) return undefined;
  const flags = found.key === undefined || named !== undefined ? '' : ` --key ${found.key}`;
  return `The file is an export of ${found.store}. ${found.ends} Convert it: ${jqCommand(found.jq, file, flags)}`;
}
