// Parses the hashes and sets that are stored as whole values: in strong namespaces, after a restore or a rename, and by release 0.3.0.

import { JsonError, JsonScanner } from '../../base/json/scanner.ts';
import { type Dot, dotText } from '../causality/dot.ts';
import {
  type Decompress,
  decompressed,
  plainBytesOf,
  type TypedBytes,
  typeOfValue,
} from '../codec/compressed-value.ts';
import { readObject, readQuotedName, readValue } from '../edits/json-members.ts';
import { fieldMapOf, membersOfFieldMap } from '../legacy/collections.ts';
import { FIELD_ENTRIES_MAX } from '../legacy/field-map.ts';
import { Memo } from './memo.ts';
import { type Members, MembersBase } from './object-base.ts';
import { releasedCollectionOf } from './object-types.ts';
import type { QuotedName } from './paths.ts';

export interface StoredCollection extends TypedBytes {
  readonly dot: Dot;
  readonly timeMs: number;
}

/** Why a value with the content type of a hash or set cannot be read as one. A client can write any bytes under any type. */
export type Unreadable = 'damaged' | 'too-large';

/** Parsing a collection takes a hundred times as long as comparing its bytes, so large ones are remembered. */
const REMEMBERED_FROM_BYTES = 4 * 1024;
/** What an entry of a parsed collection takes in memory besides its bytes, about. */
const MEMBER_BYTES = 160;
const remembered = new Memo<MembersBase | Unreadable>(32 * 1024 * 1024, (base) => {
  let bytes = 0;
  for (const [name, value] of typeof base === 'string' ? [] : base.members)
    bytes += MEMBER_BYTES + 2 * name.length + value.length;
  return bytes;
});

/** Parses a collection. Only one in the format of 0.3.0 can have several `versions`, which are then merged field by field. */
export function collectionBaseOf(
  versions: readonly StoredCollection[],
  decompress: Decompress,
): MembersBase | Unreadable {
  const plainBytes = versions.reduce((sum, version) => sum + plainBytesOf(version), 0);
  if (plainBytes < REMEMBERED_FROM_BYTES) return parsed(versions, decompress);
  const label = versions.map(({ dot, timeMs, contentType }) => `${dotText(dot)} ${timeMs} ${contentType}`).join();
  const bodies = versions.map(({ body }) => body);
  return remembered.get(label, bodies, () =>
    parsed(
      versions.map((version) => ({ ...version, body: new Uint8Array(version.body) })),
      decompress,
    ),
  );
}

function parsed(versions: readonly StoredCollection[], decompress: Decompress): MembersBase | Unreadable {
  const first = versions[0] as StoredCollection;
  const released = releasedCollectionOf(typeOfValue(first));
  try {
    if (released) return new MembersBase(membersOfFieldMap(released, fieldMapOf(versions, decompress)));
    return new MembersBase(membersOfCollection(decompressed(first, decompress).body));
  } catch (error) {
    if (error instanceof RangeError) return 'too-large';
    if (error instanceof JsonError || error instanceof SyntaxError || error instanceof TypeError) return 'damaged';
    throw error;
  }
}

/** @throws JsonError, or RangeError for too many entries */
export function membersOfCollection(json: Uint8Array): Members {
  const members = new Map<QuotedName, Uint8Array>();
  const scanner = new JsonScanner(json);
  let count = 0;
  readObject(scanner, () => {
    if (++count > FIELD_ENTRIES_MAX) throw new RangeError('a collection has too many entries');
    members.set(readQuotedName(scanner), readValue(scanner));
  });
  scanner.end();
  return members;
}
