import type { Sequence, StoreId } from '../ids.ts';
import { ByteReader, ByteWriter, MalformedBytes } from '../wire/bytes.ts';
import { checkPacked, PACKED } from '../wire/packed-value.ts';
import type { Dot } from './dot.ts';
import type { Sibling } from './record.ts';

/**
 * Siblings that are not simply a value. Their content types are not printable, so no client can send them.
 *
 * A counter is the sum of its *parts*. Each store has one, and an increment replaces only the part of its own store. So regions count
 * without each other, and nothing is counted twice.
 */
export const PART = '\0part';
/** A value or a deletion that has replaced parts. It notes a *mark* for each: what the part had counted. */
export const OVERWRITE = '\0overwrite';
/** A new lifetime for other siblings. It has no value, so it cannot bring an old one back. */
export const LIFETIME = '\0lifetime';

export interface Part {
  /** The write that began the part. It begins again after it was replaced or has expired. */
  readonly start: Sequence;
  /** All that was added since. */
  readonly total: bigint;
}

/** What a part had counted up to one of its writes. */
export interface Mark {
  readonly sequence: Sequence;
  readonly total: bigint;
}

/** By the store of the part. */
export type Marks = ReadonlyMap<StoreId, Mark>;

export const NO_MARKS: Marks = new Map();

export interface Overwrite {
  readonly marks: Marks;
  /** `null` is a deletion. */
  readonly body: Uint8Array | null;
  readonly contentType: string;
}

/** Whether the sibling is a value or a tombstone, perhaps with marks. */
export function isValue({ contentType }: Pick<Sibling, 'contentType'>): boolean {
  return contentType !== PART && contentType !== LIFETIME;
}

const writer = new ByteWriter();

export function partBody({ start, total }: Part): Uint8Array {
  writer.varint(start);
  writer.shortText(String(total));
  return writer.take();
}

/** @throws MalformedBytes */
export function partIn({ body }: Sibling): Part {
  const reader = readerOf(body);
  const part = { start: reader.varint() as Sequence, total: readTotal(reader) };
  if (!reader.isAtEnd) throw new MalformedBytes('a part of a counter has further bytes');
  return part;
}

/** What follows the marks of an overwrite. */
const NO_VALUE = 0;
const TYPED_VALUE = 1;
const PACKED_VALUE = 2;

export function overwriteBody({ marks, body, contentType }: Overwrite): Uint8Array {
  writeMarks(writer, marks);
  const form = body === null ? NO_VALUE : contentType === PACKED ? PACKED_VALUE : TYPED_VALUE;
  writer.uint8(form);
  if (form === TYPED_VALUE) writer.shortText(contentType);
  if (body !== null) writer.raw(body);
  return writer.take();
}

/** @throws MalformedBytes */
export function overwriteIn({ body }: Sibling): Overwrite {
  const reader = readerOf(body);
  const marks = readMarks(reader);
  const form = reader.uint8();
  if (form === NO_VALUE && reader.isAtEnd) return { marks, body: null, contentType: '' };
  if (form !== TYPED_VALUE && form !== PACKED_VALUE) throw new MalformedBytes('a value with marks is damaged');
  const contentType = form === PACKED_VALUE ? PACKED : reader.shortText();
  return { marks, body: (body as Uint8Array).subarray(reader.at), contentType };
}

/** `renewed`: the siblings that have the new lifetime, by their writes. A part counts by its start. */
export function lifetimeBody(renewed: readonly Dot[]): Uint8Array {
  writer.varint(renewed.length);
  for (const { store, sequence } of renewed) {
    writer.shortText(store);
    writer.varint(sequence);
  }
  return writer.take();
}

/** @throws MalformedBytes */
export function renewedIn({ body }: Sibling): readonly Dot[] {
  const reader = readerOf(body);
  const renewed: Dot[] = [];
  for (let left = reader.count(); left > 0; left--)
    renewed.push({ store: reader.shortText() as StoreId, sequence: reader.varint() as Sequence });
  if (!reader.isAtEnd) throw new MalformedBytes('a lifetime has further bytes');
  return renewed;
}

/** Sorted by store, so that equal marks have equal bytes. */
export function writeMarks(target: ByteWriter, marks: Marks): void {
  target.varint(marks.size);
  for (const store of [...marks.keys()].sort()) {
    const { sequence, total } = marks.get(store) as Mark;
    target.shortText(store);
    target.varint(sequence);
    target.shortText(String(total));
  }
}

/** @throws MalformedBytes */
export function readMarks(reader: ByteReader): Marks {
  const count = reader.count();
  if (count === 0) return NO_MARKS;
  const marks = new Map<StoreId, Mark>();
  for (let left = count; left > 0; left--) {
    const store = reader.shortText() as StoreId;
    marks.set(store, { sequence: reader.varint() as Sequence, total: readTotal(reader) });
  }
  return marks;
}

/** Whether the value of a sibling is packed (`wire/packed-value.ts`). */
export function isPacked(sibling: Sibling): boolean {
  return (sibling.contentType === OVERWRITE ? overwriteIn(sibling) : sibling).contentType === PACKED;
}

/** Checks the body of a sibling, unless it is a client's bytes. @throws MalformedBytes */
export function checkKind(sibling: Sibling): void {
  if (sibling.contentType === PART) partIn(sibling);
  else if (sibling.contentType === OVERWRITE) checkPacked(overwriteIn(sibling));
  else if (sibling.contentType === LIFETIME) renewedIn(sibling);
  else checkPacked(sibling);
}

function readerOf(body: Uint8Array | null): ByteReader {
  if (body === null) throw new MalformedBytes('a tombstone has a type');
  return new ByteReader(body);
}

function readTotal(reader: ByteReader): bigint {
  const text = reader.shortText();
  if (!/^(?:0|-?[1-9][0-9]*)$/.test(text)) throw new MalformedBytes('a count is not a whole number');
  return BigInt(text);
}
