// A restore merges the backups of several stores. If store A's backup has a key that B's lacks, the key may have been
// deleted and its tombstone removed (garbage-collected), B may have lost the key, or B may not have received it yet.
// To tell these apart, the restore needs to know what B had received, removed and lost. So whenever a backup has read
// all of a store's rows, it appends a *summary* of these facts to its segment (backup file), as a special row.
// This file defines the format. `summarize-store.ts` fills it in, and `restore/merge/outdated-rows.ts` uses it.

import { MalformedBytes } from '@meridian/core/base/bytes';
import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { orUndefined } from '@meridian/core/base/or-undefined';
import type { Loss } from '@meridian/core/cluster/definitions/loss';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { decodeRecord, encodeRecord } from '@meridian/core/record/codec/record-codec';
import type { Hashes } from '../../ports/hash.ts';

/** Describes the deleted records or registers that a store has removed from one namespace. */
export interface NamespaceRemovals {
  /**
   * A version vector of the writes in the removed records. A restore takes a write that `seen` covers, and that the
   * backup lacks, as deleted. So `seen` is capped at `StoreSummary.claims`. If the store has removed A's write 90, but
   * claims A's writes only up to 80, write 85 may simply not have arrived, and `seen` has (A, 80).
   */
  readonly seen: readonly (readonly [StoreId, Sequence])[];
  /**
   * Whether `seen` covers the deletes of all removed records, because the cap has not lowered it. A delete that arrives
   * while the store is being read can make this false. Releases up to 0.9.0 omit this field.
   */
  readonly coversDeletes?: boolean;
  /** An upper bound on the Paxos rounds of the removed registers. */
  readonly round: number;
  /** Whether this disk has removed any tombstones itself. A new disk inherits `seen` and `round` from its peers. */
  readonly isOwn: boolean;
  /**
   * The most recently removed registers: `keys` has the `shortKeyHash` of every removed register whose round was above
   * `aboveRound`. So a missing register with a higher round that is not listed was never received. The summaries of
   * incremental backups, of shared stores and of releases up to 0.7.0 omit this field.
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
   * The known events in which `stores` lost data of `namespaces`, so that a restore can recover the lost writes from
   * older backups. `mark` orders the losses by their time of detection. Rollbacks of disks to a snapshot are omitted,
   * because a restore must not bring back the writes that they undid.
   */
  readonly losses: readonly Pick<Loss, 'stores' | 'namespaces' | 'mark'>[];
}

/**
 * The summary's key is in the catalog, but names no namespace. So it collides with no row of the store.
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
