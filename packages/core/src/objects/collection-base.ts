// Parses the hashes and sets that are stored as whole values: in strong namespaces, after a restore or a rename, and by release 0.3.0.

import { type Dot, dotText } from '../causality/dot.ts';
import { EMPTY_VECTOR } from '../causality/version-vector.ts';
import { readObject, readQuotedName, readValue } from '../edits/json-members.ts';
import { JsonError, JsonScanner } from '../json/scanner.ts';
import { fieldMapOf, membersOfFieldMap } from '../released/collections.ts';
import { FIELD_ENTRIES_MAX } from '../released/field-map.ts';
import { sameBytes } from '../wire/bytes.ts';
import { plainBytesOf, type TypedBytes, typeOfValue, type Unpack, unpacked } from '../wire/packed-value.ts';
import { type Members, MembersBase } from './object-base.ts';
import { releasedCollectionOf } from './object-types.ts';
import type { QuotedName } from './paths.ts';

export interface StoredCollection extends TypedBytes {
  readonly dot: Dot;
  readonly timeMs: number;
}

/** Why a value with the content type of a hash or set cannot be read as one. A client can write any bytes under any type. */
export type Unreadable = 'damaged' | 'too-large';

/**
 * The last few large collections are remembered, because parsing one takes a hundred times as long as comparing its bytes. They are found
 * by their content, so this changes no result.
 */
const REMEMBERED_FROM_BYTES = 4 * 1024;
const REMEMBERED_MAX = 16;
const REMEMBERED_BYTES_MAX = 16 * 1024 * 1024;

interface Remembered {
  readonly label: string;
  readonly bodies: readonly Uint8Array[];
  readonly plainBytes: number;
  readonly parsed: MembersBase | Unreadable;
}

/** The most recently used comes first. */
let remembered: readonly Remembered[] = [];

/** Parses a collection. Only one in the format of 0.3.0 can have several `versions`, which are then merged field by field. */
export function collectionBaseOf(versions: readonly StoredCollection[], unpack: Unpack): MembersBase | Unreadable {
  const plainBytes = versions.reduce((sum, version) => sum + plainBytesOf(version), 0);
  if (plainBytes < REMEMBERED_FROM_BYTES || plainBytes > REMEMBERED_BYTES_MAX) return parsed(versions, unpack);
  // The dots and times of versions decide only between several of them.
  const label = versions
    .map((one) => one.contentType + (versions.length > 1 ? dotText(one.dot) + one.timeMs : ''))
    .join();
  const isSame = (known: Remembered): boolean =>
    known.label === label && versions.every(({ body }, at) => sameBytes(body, known.bodies[at] as Uint8Array));
  const used = remembered.find(isSame) ?? rememberedOf(versions, label, plainBytes, unpack);
  let bytes = 0;
  remembered = [used, ...remembered.filter((other) => other !== used)].filter((one, at) => {
    bytes += one.plainBytes;
    return at < REMEMBERED_MAX && bytes <= REMEMBERED_BYTES_MAX;
  });
  return used.parsed;
}

/** The bodies are copied, because a view would keep its whole record or message in memory. */
function rememberedOf(
  versions: readonly StoredCollection[],
  label: string,
  plainBytes: number,
  unpack: Unpack,
): Remembered {
  const copies = versions.map(({ dot, timeMs, contentType, body }) => ({
    dot,
    timeMs,
    contentType,
    body: new Uint8Array(body),
  }));
  return { label, bodies: copies.map(({ body }) => body), plainBytes, parsed: parsed(copies, unpack) };
}

function parsed(versions: readonly StoredCollection[], unpack: Unpack): MembersBase | Unreadable {
  const first = versions[0] as StoredCollection;
  const released = releasedCollectionOf(typeOfValue(first));
  try {
    if (released) return new MembersBase(membersOfFieldMap(released, fieldMapOf(versions, EMPTY_VECTOR, unpack)));
    return new MembersBase(membersOfCollection(unpacked(first, unpack).body));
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
