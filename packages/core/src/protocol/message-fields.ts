import type { RecordKey, Sequence, StoreId, StoreName } from '../base/ids.ts';
import { anything, bytes, list, nullable, type Shape, text, tuple, type ValueOf, whole } from '../base/shape.ts';

/** Fields that several messages and calls have. */

export const sequence = whole as Shape<number> as Shape<Sequence>;
export const storeId = text<StoreId>(220);
export const storeName = text<StoreName>(64);
/** A namespace id, NUL, and a key of up to 1,024 bytes. */
export const recordKey = text<RecordKey>(1200);
/** A version vector, as pairs of store id and sequence. The limit allows for more stores than a cluster will ever have had. */
export const vector = list(tuple(storeId, sequence), 4096);
/** Stored rows, as pairs of key and encoded bytes. The limit allows for more rows than any page has. */
export const rows = list(tuple(recordKey, bytes), 100_000);
/** An upper bound on the ballot rounds and the versions of the deleted registers that a store has removed (consensus/paxos/floor.ts). */
export const floor = tuple(whole, whole);
export const requestId = text(128);
export const transactionName = text(128);
export const extraFields = list(tuple(whole, anything), 32);

/** A version vector on the wire. */
export type VectorEntries = ValueOf<typeof vector>;
/** A client's causal context of a key: a version vector, and optionally the dot of one further write that the client has seen. */
export const context = tuple(vector, nullable(tuple(storeId, sequence)));
export type ContextEntries = ValueOf<typeof context>;
export type RowEntries = ValueOf<typeof rows>;

/** The length of all records together. */
export function bytesOfRows(entries: RowEntries): number {
  let bytes = 0;
  for (const [, record] of entries) bytes += record.length;
  return bytes;
}
