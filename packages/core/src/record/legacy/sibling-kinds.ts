// Besides values and tombstones, release 0.3.0 wrote three internal kinds of sibling: the subtotals of a counter, overwrites of a counter,
// and TTLs. This file defines and decodes them. Their content types begin with NUL, so no client can send one.

import { ByteReader, ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import type { Sequence, StoreId } from '../../base/ids.ts';
import type { Dot } from '../causality/dot.ts';
import { readTotals, type Totals, writeTotals } from '../causality/totals.ts';
import { readAmount } from '../causality/vector-codec.ts';
import type { Sibling } from '../entries/record.ts';
import type { Amount } from '../values/amount.ts';
import { COMPRESSED, checkCompressed } from '../values/compressed-value.ts';

/**
 * The content type of a *subtotal*: one store's share of a counter. A counter is the sum of its subtotals, and an increment
 * replaces only the subtotal of its own store. So regions count without coordination, and nothing is counted twice.
 */
export const SUBTOTAL = '\0part';
/**
 * The content type of a value or tombstone that was written over a counter. It records how much of each store's share of the counter its
 * writer had seen. Readers subtract these amounts, called *marks*, so only the increments that the writer had not seen still count.
 * If store A has added 5 and the writer saw 3, the mark is 3, so 2 survive.
 */
export const OVERWRITE = '\0overwrite';
/** The content type of a sibling that gives other siblings a new expiry time. It holds no value, so it cannot revive an old one. */
export const LIFETIME = '\0lifetime';

export interface Subtotal {
  /**
   * The sequence of the increment that started this subtotal (one store's share of a counter). A store starts a new subtotal after its
   * previous one was overwritten or has expired.
   */
  readonly start: Sequence;
  /** The sum of the store's increments since `start`. */
  readonly total: Amount;
}

export interface Overwrite {
  readonly marks: Totals;
  /** The value that was written, or `null` for a delete. */
  readonly body: Uint8Array | null;
  readonly contentType: string;
}

/** Whether the sibling is an ordinary value or tombstone, and not a subtotal, an overwrite of a counter or a TTL. */
export function isOrdinarySibling({ contentType }: Pick<Sibling, 'contentType'>): boolean {
  return contentType.charCodeAt(0) !== 0;
}

/** Whether the sibling is a value or a tombstone, including one that overwrote a counter. Subtotals and TTLs are not. */
export function isValueOrTombstone({ contentType }: Pick<Sibling, 'contentType'>): boolean {
  return contentType !== SUBTOTAL && contentType !== LIFETIME;
}

const writer = new ByteWriter();

/** @throws MalformedBytes */
export function decodeSubtotal({ body }: Sibling): Subtotal {
  const reader = readerOf(body);
  const subtotal = { start: reader.varint() as Sequence, total: readAmount(reader) };
  if (!reader.isAtEnd) throw new MalformedBytes('a per-store subtotal of a counter has unexpected trailing bytes');
  return subtotal;
}

/** A write over a counter is encoded as the overwritten amounts, then one of these tags: no value, a plain value, or a compressed value. */
const NO_VALUE = 0;
const TYPED_VALUE = 1;
const COMPRESSED_VALUE = 2;

export function encodeOverwrite({ marks, body, contentType }: Overwrite): Uint8Array {
  writeTotals(writer, marks);
  const form = body === null ? NO_VALUE : contentType === COMPRESSED ? COMPRESSED_VALUE : TYPED_VALUE;
  writer.uint8(form);
  if (form === TYPED_VALUE) writer.shortText(contentType);
  if (body !== null) writer.raw(body);
  return writer.take();
}

/** @throws MalformedBytes */
export function decodeOverwrite({ body }: Sibling): Overwrite {
  const reader = readerOf(body);
  const marks = readTotals(reader);
  const form = reader.uint8();
  if (form === NO_VALUE && reader.isAtEnd) return { marks, body: null, contentType: '' };
  if (form !== TYPED_VALUE && form !== COMPRESSED_VALUE)
    throw new MalformedBytes('a value that overwrote a counter has an unknown format');
  const contentType = form === COMPRESSED_VALUE ? COMPRESSED : reader.shortText();
  return { marks, body: (body as Uint8Array).subarray(reader.offset), contentType };
}

/**
 * Decodes a `LIFETIME` sibling: the dots of the siblings whose expiry time it sets. A store's share of a counter gets a new dot with each
 * increment, so it is listed by the dot of its first increment. @throws MalformedBytes
 */
export function decodeLifetimeTargets({ body }: Sibling): readonly Dot[] {
  const reader = readerOf(body);
  const renewed: Dot[] = [];
  for (let left = reader.count(); left > 0; left--)
    renewed.push({ store: reader.shortText() as StoreId, sequence: reader.varint() as Sequence });
  if (!reader.isAtEnd) throw new MalformedBytes('an encoded TTL has unexpected trailing bytes');
  return renewed;
}

/** Unwraps an `OVERWRITE` sibling to the value or tombstone inside it. Other siblings are returned as they are. */
export function unwrapOverwrite(sibling: Sibling): Sibling {
  if (sibling.contentType !== OVERWRITE) return sibling;
  const { body, contentType } = decodeOverwrite(sibling);
  return { ...sibling, body, contentType };
}

/** Whether a sibling's value is stored compressed (`record/values/compressed-value.ts`). */
export function isCompressed(sibling: Sibling): boolean {
  return (sibling.contentType === OVERWRITE ? decodeOverwrite(sibling) : sibling).contentType === COMPRESSED;
}

/** Validates the body of an internal or compressed sibling. A client's plain value is not checked. @throws MalformedBytes */
export function checkInternalSibling(sibling: Sibling): void {
  if (sibling.contentType === SUBTOTAL) decodeSubtotal(sibling);
  else if (sibling.contentType === OVERWRITE) checkCompressed(decodeOverwrite(sibling));
  else if (sibling.contentType === LIFETIME) decodeLifetimeTargets(sibling);
  else checkCompressed(sibling);
}

function readerOf(body: Uint8Array | null): ByteReader {
  if (body === null) throw new MalformedBytes('a tombstone has a content type, which only a value may have');
  return new ByteReader(body);
}
