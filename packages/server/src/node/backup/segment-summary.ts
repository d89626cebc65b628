// The format of the *summary*: a special row that a store appends to a segment (backup file) whenever its backup has
// read all rows. It records what the store had received and garbage-collected at that time. With it, a restore can
// determine whether a key that is missing from the backup was deleted, was lost, or had not arrived.

import { MalformedBytes } from '@meridian/core/base/bytes';
import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { orUndefined } from '@meridian/core/base/or-undefined';
import type { Loss } from '@meridian/core/cluster/definitions/loss';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { decodeRecord, encodeRecord } from '@meridian/core/record/codec/record-codec';
import type { Hashes } from '../../ports/hash.ts';

/** What a store records about the tombstones that were removed from one namespace: its deleted records or registers. */
export interface NamespaceRemovals {
  /**
   * A version vector of the writes in the removed records. It is capped at `StoreSummary.claims`: with a removed write
   * (A, 90) and a claim of 80 for store A, it has (A, 80).
   */
  readonly seen: readonly (readonly [StoreId, Sequence])[];
  /**
   * Whether that cap left `seen` unchanged. It may be false if a delete arrived while the store was being read.
   * Releases up to 0.9.0 omit this field.
   */
  readonly coversDeletes?: boolean;
  /** An upper bound on the Paxos rounds of the removed registers. */
  readonly round: number;
  /** Whether this disk has removed any tombstones itself. A new disk inherits `seen` and `round` from its peers. */
  readonly isOwn: boolean;
  /**
   * The most recently removed registers: `keys` has the `shortKeyHash` of every removed register whose round was above
   * `aboveRound`. Releases up to 0.7.0 omit this field.
   */
  readonly latest?: { readonly aboveRound: number; readonly keys: readonly number[] } | undefined;
}

/** A hash that is too short to reveal the key. A collision only makes a restore report a possible risk. */
export const shortKeyHash = (hashes: Hashes, key: RecordKey): number => Number(BigInt.asUintN(24, hashes.text(key)));

/** The content of a summary, which is stored as JSON. */
export interface StoreSummary {
  readonly isBootstrapped: boolean;
  /**
   * The store's id and sequence when its node started, at `atMs`. If another store had merged a higher sequence of this
   * store before that time, this store's disk was rolled back to a snapshot.
   */
  readonly start: { readonly id: StoreId; readonly sequence: Sequence; readonly atMs: number };
  /** For each store id, the sequence up to which this store had merged that store's writes when the read began. */
  readonly claims: Readonly<Record<string, Sequence>>;
  /** By namespace id. */
  readonly removed: Readonly<Record<string, NamespaceRemovals>>;
  /**
   * The known events in which `stores` lost data of `namespaces`. `mark` is derived from the time of detection, so a
   * later loss has a higher mark (see `Loss`). Losses caused by rolling disks back to a snapshot are omitted, because
   * the writes that a rollback undid must stay undone.
   */
  readonly losses: readonly Pick<Loss, 'stores' | 'namespaces' | 'mark'>[];
}

/**
 * In a segment, the summary has the form of a catalog definition that is not a namespace. So earlier
 * releases can read such a segment, and ignore that row.
 */
export const SUMMARY_KEY = definitionKey('_summary');
/** A record needs a write id. This one is a placeholder, and names no real store. */
const SUMMARY_DOT = { store: 'backup.summary' as StoreId, sequence: 1 as Sequence };

export function encodeSummary(summary: StoreSummary): Uint8Array {
  const body = Buffer.from(JSON.stringify(summary));
  const value = {
    dot: SUMMARY_DOT,
    timeMs: 0,
    body,
    contentType: 'application/json',
    expiresAtMs: null,
    session: EMPTY_VECTOR,
  };
  return encodeRecord({ vector: new Map([[SUMMARY_DOT.store, SUMMARY_DOT.sequence]]), siblings: [value], ledger: [] });
}

/** @throws MalformedBytes */
export function decodeSummary(record: Uint8Array): StoreSummary {
  const text = Buffer.from(decodeRecord(record).siblings[0]?.body ?? []).toString();
  const summary = orUndefined(() => JSON.parse(text) as StoreSummary);
  if (!summary) throw new MalformedBytes('the store summary in a backup file is not valid JSON');
  return summary;
}
