// The binary encoding of a record's *changes*: the CRDT entries that partial updates add. The changes are sorted by
// *path* (the key itself, or a field) and split into *pages*, so that reading one field of a large object decodes only
// one page. The key-level changes have a page of their own.
//
// `crdt-entry.ts` describes the kinds of change and all their properties. In short:
// - `field` sets or removes a field, and `ttl` sets the key's expiry time.
// - `count` is one store's share of a counter, and `mark` is the amount of a count that a write has replaced.
// - `stamp` records the latest edit of an object's fields, and `creation` is a stamp that also makes the object exist.

import { ByteReader, ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import type { Sequence, StoreId } from '../../base/ids.ts';
import { textOfUtf8, utf8BytesOf } from '../../base/texts.ts';
import { type Incarnation, sameIncarnation } from '../causality/causal-metadata.ts';
import type { Dot } from '../causality/dot.ts';
import { readAmount, readTime, readVector, writeAmount, writeTime, writeVector } from '../causality/vector-codec.ts';
import { EMPTY_VECTOR, type VersionVector } from '../causality/version-vector.ts';
import { KEY_PATH, OBJECT_TYPES, type Path } from '../values/paths.ts';
import { changesGiveValue, isMarkFinished } from './counts.ts';
import { type CrdtEntry, groupByPath, NEVER } from './crdt-entry.ts';

/**
 * Statistics at the start of a page, which let most queries skip the page without decoding its changes. All but
 * `changes` describe fields, and so are empty in the key-level page.
 */
export interface PageSummary {
  /** The number of changes in the page. */
  readonly changes: number;
  /** The number of fields that have a value according to these changes, ignoring the record's stored values. */
  readonly fieldsWithValue: number;
  /** The highest `place` (a field's position in insertion order) of a change. */
  readonly lastPlace: number;
  /**
   * The number of *spare* removals, which remove a field that no value seen by their writer has. They matter only to a
   * concurrent put, so a write drops the oldest once there are too many.
   */
  readonly spareRemovals: number;
  /** The number of field-level counts and marks. */
  readonly countsAndMarks: number;
  /**
   * The stores whose count is gone or fully replaced, while its mark is still in this page. Such a mark is *finished*,
   * and the count's store drops it at its next write of the key.
   */
  readonly storesWithFinishedMarks: readonly StoreId[];
}

/**
 * One encoded page. Equal changes have equal bytes. Each getter decodes what it needs on first use, and throws
 * `MalformedBytes` if the bytes are corrupt. A page consists of:
 * 1. the summary;
 * 2. the first path;
 * 3. the ids of the stores that the changes refer to, so that a dot needs only an index into this list;
 * 4. the other paths, concatenated into one string;
 * 5. the changes.
 */
export class CrdtPage {
  readonly bytes: Uint8Array;
  #summary: PageSummary | undefined;
  #firstPath: Path | undefined;
  #changes: readonly CrdtEntry[] | undefined;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** Encodes changes, which must be sorted. There must be at least one. */
  static of(changes: readonly CrdtEntry[]): CrdtPage {
    const page = new CrdtPage(encodePage(changes));
    page.#changes = changes;
    page.#firstPath = changes[0]?.path;
    return page;
  }

  get summary(): PageSummary {
    this.#summary ??= readSummary(new ByteReader(this.bytes));
    return this.#summary;
  }

  get firstPath(): Path {
    if (this.#firstPath !== undefined) return this.#firstPath;
    const reader = new ByteReader(this.bytes);
    readSummary(reader);
    this.#firstPath = readText(reader);
    return this.#firstPath;
  }

  get changes(): readonly CrdtEntry[] {
    this.#changes ??= decodePage(this.bytes);
    return this.#changes;
  }
}

/** The first byte of a change holds the index of its kind in this list, plus the flags from `REMOVES` on. */
const KINDS = ['field', 'count', 'mark', 'ttl', 'creation', 'stamp'] as const;
const KIND_MASK = 7;
/**
 * Two bytes that are no kind's index, and may precede a change. They set or clear the *incarnation* (the lifetime of
 * the key to which a change belongs) for the changes that follow. Marks have no incarnation, and ignore it.
 */
const INCARNATION = 7;
const NO_INCARNATION = 6;
/** Set if the change removes its field. */
const REMOVES = 8;
/**
 * The one boolean that a kind may have:
 * - field: `removesUnstoredField`, which is set for a spare removal.
 * - ttl: `isDefaultTtl`, which is set if the writer specified no TTL.
 * - mark: `isInexact`, which is set if the replaced amount was unknown, so that `total` is a later amount.
 */
const KIND_SPECIFIC_FLAG = 16;
/** Set if an expiry time follows. */
const HAS_EXPIRY = 32;
/** Set if the writer's session token follows. */
const HAS_SESSION = 64;
/** The path differs from the previous change's path, and its length follows. */
const NEW_PATH = 128;

const NO_STORES: readonly StoreId[] = [];
const NONE: readonly never[] = [];
const writer = new ByteWriter();

function encodePage(changes: readonly CrdtEntry[]): Uint8Array {
  const stores = storesIn(changes);
  const firstPath = changes[0]?.path ?? KEY_PATH;
  let laterPaths = '';
  let path = firstPath;
  for (const change of changes) {
    if (change.path !== path) laterPaths += change.path;
    path = change.path;
  }
  writeSummary(summaryOf(changes));
  writeText(firstPath);
  writeStores(stores);
  writeText(laterPaths);
  path = firstPath;
  let incarnation: Incarnation | undefined;
  for (const change of changes) {
    if (change.kind !== 'mark' && !sameIncarnation(change.incarnation, incarnation)) {
      incarnation = change.incarnation;
      writeIncarnation(incarnation);
    }
    writeChange(change, change.path !== path, stores);
    path = change.path;
  }
  return writer.take();
}

function decodePage(bytes: Uint8Array): readonly CrdtEntry[] {
  const reader = new ByteReader(bytes);
  const summary = readSummary(reader);
  let path = readText(reader);
  const stores = readStores(reader);
  const laterPaths = readText(reader);
  const changes: CrdtEntry[] = [];
  let incarnation: Incarnation | undefined;
  for (let pathAt = 0; changes.length < summary.changes;) {
    const flags = reader.uint8();
    if (flags === INCARNATION || flags === NO_INCARNATION) {
      incarnation = flags === INCARNATION ? readIncarnation(reader) : undefined;
      continue;
    }
    if (flags & NEW_PATH) {
      path = laterPaths.slice(pathAt, pathAt + reader.varint());
      pathAt += path.length;
    }
    changes.push(readChange(reader, flags, path, incarnation, stores));
  }
  if (changes.length === 0 || !reader.isAtEnd) throw new MalformedBytes('a page of CRDT entries has the wrong length');
  return changes;
}

function writeIncarnation(incarnation: Incarnation | undefined): void {
  writer.uint8(incarnation ? INCARNATION : NO_INCARNATION);
  if (!incarnation) return;
  writeTime(writer, incarnation.firstMs);
  writeTime(writer, incarnation.lastMs - incarnation.firstMs);
}

function readIncarnation(reader: ByteReader): Incarnation {
  const firstMs = readTime(reader);
  return { firstMs, lastMs: firstMs + readTime(reader) };
}

function summaryOf(changes: readonly CrdtEntry[]): PageSummary {
  const summary = {
    changes: changes.length,
    fieldsWithValue: 0,
    lastPlace: 0,
    spareRemovals: 0,
    countsAndMarks: 0,
    storesWithFinishedMarks: NO_STORES,
  };
  if (changes[0]?.path === KEY_PATH) return summary;
  for (const group of groupByPath(changes)) {
    if (changesGiveValue(group)) summary.fieldsWithValue += 1;
    for (const change of group) {
      if ('place' in change) summary.lastPlace = Math.max(summary.lastPlace, change.place);
      if (change.kind !== 'field') summary.countsAndMarks += 1;
      else if (change.removesUnstoredField) summary.spareRemovals += 1;
      if (
        change.kind === 'mark' &&
        !summary.storesWithFinishedMarks.includes(change.countStore) &&
        isMarkFinished(change, group)
      )
        summary.storesWithFinishedMarks = [...summary.storesWithFinishedMarks, change.countStore];
    }
  }
  return summary;
}

function writeSummary({
  changes,
  fieldsWithValue,
  lastPlace,
  spareRemovals,
  countsAndMarks,
  storesWithFinishedMarks,
}: PageSummary): void {
  for (const number of [changes, fieldsWithValue, lastPlace, spareRemovals, countsAndMarks]) writer.varint(number);
  writeStores(storesWithFinishedMarks);
}

function readSummary(reader: ByteReader): PageSummary {
  return {
    changes: reader.count(),
    fieldsWithValue: reader.varint(),
    lastPlace: reader.varint(),
    spareRemovals: reader.varint(),
    countsAndMarks: reader.varint(),
    storesWithFinishedMarks: readStores(reader),
  };
}

/** The stores that the changes refer to, in order of first occurrence. */
function storesIn(changes: readonly CrdtEntry[]): readonly StoreId[] {
  const stores: StoreId[] = [];
  const add = (store: StoreId): unknown => stores.includes(store) || stores.push(store);
  for (const change of changes) {
    add(change.dot.store);
    if (change.kind === 'mark') add(change.countStore);
    else if ('seenValueDots' in change) for (const { store } of change.seenValueDots) add(store);
    if (change.kind === 'field') for (const { dot } of change.earlier) add(dot.store);
  }
  return stores;
}

function writeStores(stores: readonly StoreId[]): void {
  writer.varint(stores.length);
  for (const store of stores) writer.shortText(store);
}

function readStores(reader: ByteReader): readonly StoreId[] {
  return readList(reader, () => reader.shortText() as StoreId);
}

function writeText(text: string): void {
  if (text === '') writer.varint(0);
  else writer.blob(utf8BytesOf(text));
}

function readText(reader: ByteReader): string {
  const from = reader.offset;
  // Fast path: the paths in the key-level page are empty, and every increment reads that page.
  if (reader.uint8() === 0) return '';
  reader.rewind(from);
  return textOfUtf8(reader.blob());
}

function writeChange(change: CrdtEntry, isNewPath: boolean, stores: readonly StoreId[]): void {
  const endMs = 'endMs' in change ? change.endMs : NEVER;
  const session = 'session' in change ? change.session : EMPTY_VECTOR;
  const kindSpecificFlag =
    (change.kind === 'field' && change.removesUnstoredField) ||
    (change.kind === 'ttl' && change.isDefaultTtl) ||
    (change.kind === 'mark' && change.isInexact);
  writer.uint8(
    KINDS.indexOf(change.kind) |
      (change.kind === 'field' && change.value === null ? REMOVES : 0) |
      (kindSpecificFlag ? KIND_SPECIFIC_FLAG : 0) |
      (endMs === NEVER ? 0 : HAS_EXPIRY) |
      (session.size === 0 ? 0 : HAS_SESSION) |
      (isNewPath ? NEW_PATH : 0),
  );
  if (isNewPath) writer.varint(change.path.length);
  writeDot(change.dot, stores);
  writeTime(writer, change.timeMs);
  if (endMs !== NEVER) writeTime(writer, endMs);
  if (session.size > 0) writeVector(writer, session);
  switch (change.kind) {
    // `previousDigest` is a digest of the field's previous content, and `earlier` lists its previous changes.
    // `seenValueDots` lists the stored values (puts) that the writer had seen.
    case 'field':
      if (change.value) writer.blob(change.value);
      writer.varint(change.place);
      writer.varint(change.previousDigest);
      writer.varint(change.earlier.length);
      for (const { dot, previousDigest } of change.earlier) {
        writeDot(dot, stores);
        writer.varint(previousDigest);
      }
      writeDots(change.seenValueDots, stores);
      break;
    case 'count':
      writer.varint(change.start);
      writeAmount(writer, change.total);
      writer.varint(change.earlier.length);
      for (const { sequence, total } of change.earlier) {
        writer.varint(sequence);
        writeAmount(writer, total);
      }
      writer.varint(change.place);
      break;
    // A mark covers the increments of the store `countStore`, up to its sequence `upTo`.
    case 'mark':
      writeDot({ store: change.countStore, sequence: change.upTo }, stores);
      writeAmount(writer, change.total);
      break;
    case 'ttl':
      writeDots(change.seenValueDots, stores);
      break;
    default:
      writer.uint8(OBJECT_TYPES.indexOf(change.type));
  }
}

function readChange(
  reader: ByteReader,
  flags: number,
  path: Path,
  incarnation: Incarnation | undefined,
  stores: readonly StoreId[],
): CrdtEntry {
  const kind = KINDS[flags & KIND_MASK];
  const dot = readDot(reader, stores);
  const timeMs = readTime(reader);
  const endMs = flags & HAS_EXPIRY ? readTime(reader) : NEVER;
  const session: VersionVector = flags & HAS_SESSION ? readVector(reader) : EMPTY_VECTOR;
  const kindSpecificFlag = (flags & KIND_SPECIFIC_FLAG) !== 0;
  switch (kind) {
    case 'field': {
      const value = flags & REMOVES ? null : reader.blob();
      const [place, previousDigest] = [reader.varint(), reader.varint()];
      const earlier = readList(reader, () => ({ dot: readDot(reader, stores), previousDigest: reader.varint() }));
      return {
        kind,
        path,
        dot,
        timeMs,
        incarnation,
        value,
        place,
        previousDigest,
        earlier,
        seenValueDots: readDots(reader, stores),
        removesUnstoredField: kindSpecificFlag,
      };
    }
    case 'count': {
      const start = reader.varint() as Sequence;
      const total = readAmount(reader);
      const earlier = readList(reader, () => ({ sequence: reader.varint() as Sequence, total: readAmount(reader) }));
      return { kind, path, dot, timeMs, incarnation, start, total, earlier, place: reader.varint(), endMs, session };
    }
    case 'mark': {
      const { store: countStore, sequence: upTo } = readDot(reader, stores);
      return {
        kind,
        path,
        dot,
        timeMs,
        countStore,
        upTo,
        total: readAmount(reader),
        isInexact: kindSpecificFlag || undefined,
      };
    }
    case 'ttl':
      return {
        kind,
        path,
        dot,
        timeMs,
        incarnation,
        endMs,
        isDefaultTtl: kindSpecificFlag,
        seenValueDots: readDots(reader, stores),
        session,
      };
    default: {
      const type = OBJECT_TYPES[reader.uint8()];
      if (!kind || !type) throw new MalformedBytes('a CRDT entry has an unknown kind or data type');
      return { kind, path, dot, timeMs, incarnation, type, endMs, session };
    }
  }
}

function writeDot({ store, sequence }: Dot, stores: readonly StoreId[]): void {
  writer.varint(stores.indexOf(store));
  writer.varint(sequence);
}

function readDot(reader: ByteReader, stores: readonly StoreId[]): Dot {
  const store = stores[reader.varint()];
  const sequence = reader.varint() as Sequence;
  if (store === undefined || sequence === 0)
    throw new MalformedBytes('a CRDT entry has an unknown store or the sequence number 0');
  return { store, sequence };
}

function writeDots(dots: readonly Dot[], stores: readonly StoreId[]): void {
  writer.varint(dots.length);
  for (const dot of dots) writeDot(dot, stores);
}

function readDots(reader: ByteReader, stores: readonly StoreId[]): readonly Dot[] {
  return readList(reader, () => readDot(reader, stores));
}

function readList<Item>(reader: ByteReader, readItem: () => Item): readonly Item[] {
  const count = reader.count();
  if (count === 0) return NONE;
  const items: Item[] = [];
  while (items.length < count) items.push(readItem());
  return items;
}
