import type { RecordKey, Sequence, StoreId, StoreName } from '../base/ids.ts';
import { anything, bytes, list, nullable, type Shape, text, tuple, type ValueOf, wholeNumber } from '../base/shape.ts';

/**
 * Shapes (validators) of fields that several peer messages and calls share. `wholeNumber` is a non-negative integer.
 */

/** The index of the kind in every message and call. */
export const KIND = 0;

export const sequence = wholeNumber as Shape<number> as Shape<Sequence>;
export const storeId = text<StoreId>(220);
export const storeName = text<StoreName>(64);
/** A namespace id, NUL, and a key of up to 1,024 bytes. */
export const recordKey = text<RecordKey>(1200);
export const dot = tuple({ storeId }, { sequence });
/** A version vector. The limit allows for more stores than a cluster will ever have had. */
export const vector = list(dot, 4096);
const row = tuple({ key: recordKey }, { bytes });
export const ROW_FIELD = row.field;
/** Stored rows. The limit allows for more rows than any page has. */
export const rows = list(row, 100_000);
/**
 * The *floor* of a store: an upper bound on the Paxos ballot rounds and the versions of the deleted registers that it
 * has garbage-collected (consensus/paxos/floor.ts).
 */
export const floor = tuple({ round: wholeNumber }, { version: wholeNumber });
export const requestId = text(128);
/** Identifies a transaction of a database that several nodes share as their store. */
export const transactionName = text(128);
/** An optional field at the end of a message. Receivers ignore unknown tags. */
export const extraField = tuple({ tag: wholeNumber }, { value: anything });
export const extraFields = list(extraField, 32);

/** A version vector on the wire. */
export type WireVector = ValueOf<typeof vector>;
/** A client's causal context of a key: a version vector, and optionally the dot of one further write that the client has seen. */
export const context = tuple({ vector }, { own: nullable(dot) });
export type WireContext = ValueOf<typeof context>;
export type WireRows = ValueOf<typeof rows>;

/** The total length of all records. */
export function bytesOfRows(entries: WireRows): number {
  let bytes = 0;
  for (const [, record] of entries) bytes += record.length;
  return bytes;
}
