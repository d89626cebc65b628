// The fields that several peer messages and calls share.

import type { NamespaceId, NodeName, RecordKey, Sequence, StoreId, StoreName } from '../base/ids.ts';
import {
  CONTENT_TYPE_LENGTH_MAX,
  KEY_BYTES_MAX,
  RESERVATION_NAME_LENGTH_MAX,
  VECTOR_ENTRIES_MAX,
} from '../base/request-limits.ts';
import type { ProposerId } from '../consensus/paxos/ballot.ts';
import type { Floor } from '../consensus/paxos/floor.ts';
import { EMPTY_VECTOR, sequenceIn, type VersionVector } from '../record/causality/version-vector.ts';
import { PATCH_FIELDS_MAX } from '../record/values/merge-json.ts';
import {
  bytes,
  type Codec,
  converted,
  entry,
  flag,
  list,
  nullable,
  orUndefined,
  struct,
  text,
  type ValueOf,
  wholeNumber,
} from './codec.ts';

/** More stores than a cluster will ever have had. */
export const STORES_MAX = 4096;

export const sequence: Codec<Sequence> = wholeNumber as Codec<Sequence>;
export const storeId: Codec<StoreId> = text(220);
export const storeName: Codec<StoreName> = text(64);
export const storeNames: Codec<readonly StoreName[]> = list(storeName, STORES_MAX);
export const nodeName: Codec<NodeName> = text(255);
export const namespaceId: Codec<NamespaceId> = text(200);
export const namespaceIds: Codec<readonly NamespaceId[]> = list(namespaceId, 100_000);
/** Reports about namespaces have a lower limit than calls. */
export const reportedNamespaceId: Codec<NamespaceId> = text(80);
/** A key without its namespace. */
export const key: Codec<string> = text(KEY_BYTES_MAX);
/** Leaves room for the namespace id. */
export const RECORD_KEY_LENGTH_MAX = KEY_BYTES_MAX + 176;
/** A namespace id, NUL, and a key. */
export const recordKey: Codec<RecordKey> = text(RECORD_KEY_LENGTH_MAX);
export const RECORD_KEYS_MAX = 10_000;
export const recordKeys: Codec<readonly RecordKey[]> = list(recordKey, RECORD_KEYS_MAX);
/** A stored record can have a longer one than a client may write. */
export const contentType: Codec<string> = text(Math.max(CONTENT_TYPE_LENGTH_MAX, 255));
export const proposer: Codec<ProposerId> = text(260);
/** Identifies an *attempt*: one try to commit a transaction in a strong namespace. */
export const attemptId: Codec<string> = text(32);
/** Identifies a transaction of a *shared store*: a database that several nodes use as one store. */
export const transactionName: Codec<string> = text(128);
/** How far a store's data may lag behind the latest writes, or `null` if that is unknown. */
export const stalenessMs: Codec<number | null> = nullable(wholeNumber);
export const floor: Codec<Floor> = struct({ round: wholeNumber, version: wholeNumber });

/** Stored rows, each a key with the bytes of its record or register. The limit allows for more rows than any page has. */
export const rows = list(entry(recordKey, bytes), 100_000);
export type WireRows = ValueOf<typeof rows>;

/** The total length of all records. */
export function bytesOfRows(entries: WireRows): number {
  let total = 0;
  for (const [, record] of entries) total += record.length;
  return total;
}

/** A version vector as a list, for a receiver that would rather not build a map (`vectorOrReuse`). */
export const vectorEntries = list(entry(storeId, sequence), VECTOR_ENTRIES_MAX);
export type VectorEntries = ValueOf<typeof vectorEntries>;

export const vector: Codec<VersionVector> = converted(vectorEntries, {
  toWire: entriesOf,
  fromWire: vectorOf,
});

function entriesOf(value: VersionVector): VectorEntries {
  // Spreading a small map takes several times as long.
  const entries: [StoreId, Sequence][] = [];
  for (const pair of value) entries.push(pair);
  return entries;
}

/** Entries of 0 are left out. If a store has two entries, the higher one counts. */
export function vectorOf(entries: VectorEntries): VersionVector {
  if (entries.length === 0) return EMPTY_VECTOR;
  const built = new Map<StoreId, Sequence>();
  for (const [store, highest] of entries) if (highest > sequenceIn(built, store)) built.set(store, highest);
  return built;
}

/**
 * Like `vectorOf`, but returns `previous` itself if the entries equal it. Pings carry such vectors, so in a cluster with
 * hundreds of stores this avoids allocating a large map for each ping.
 */
export function vectorOrReuse(previous: VersionVector, entries: VectorEntries): VersionVector {
  const isSame = entries.length === previous.size && entries.every(([store, known]) => previous.get(store) === known);
  return isSame ? previous : vectorOf(entries);
}

/** The name of a *reservation*, which makes other writes of a hot key wait between its holder's read and write. */
export const reservationName: Codec<string> = text(RESERVATION_NAME_LENGTH_MAX);

export const reservation = struct({
  // Whether the receiver is the *meeting node*, which orders the requests for the hot key, and does not forward them.
  isFinal: flag,
  name: nullable(reservationName),
  // Set by a caller that is waiting for a lock. The response to such a waiter carries no value.
  waitMs: nullable(wholeNumber),
});
export type SentReservation = ValueOf<typeof reservation>;

/** The newest *timeline* of a shared PostgreSQL database. Each promotion of a standby starts a new timeline. */
export const timeline = struct({
  // Identifies the PostgreSQL cluster.
  system: text(64),
  number: wholeNumber,
  // When the timeline's primary was first seen.
  seenAtMs: wholeNumber,
});

/**
 * A standby was promoted to this timeline and then disappeared, and the sender has acknowledged no write on it. If all
 * nodes of the store report that, they return to the previous primary.
 */
export const unusedTimeline = struct({
  system: text(64),
  number: wholeNumber,
  // How long the sender's process has been using the database, and how long it has known of the timeline.
  connectedMs: wholeNumber,
  knownMs: wholeNumber,
});

/** The resulting number of an increment, or several separated by commas (`EditResult.counter`). Each has far fewer than 100 characters. */
export const counter: Codec<string | undefined> = orUndefined(text(PATCH_FIELDS_MAX * 100));
