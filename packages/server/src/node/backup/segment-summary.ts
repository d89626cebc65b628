import { MalformedBytes } from '@meridian/core/base/bytes';
import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { orUndefined } from '@meridian/core/base/or-undefined';
import type { Loss } from '@meridian/core/cluster/definitions/loss';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { decodeRecord, encodeRecord } from '@meridian/core/record/codec/record-codec';
import type { Hashes } from '../../ports/hash.ts';

/** What a store remembers of the tombstones that were removed from one namespace. */
export interface Removals {
  /** The entries of a version vector that covers the removed records. The store had merged every write that it covers. */
  readonly seen: readonly (readonly [StoreId, Sequence])[];
  /** Whether `seen` covers the deletes too. It may not if they arrived while the store was read. Releases up to 0.9.0 do not say that. */
  readonly coversDeletes?: boolean;
  /** No removed register had a higher round. */
  readonly round: number;
  /** Whether this disk has removed any itself. A new one takes the figures over from its peers. */
  readonly isOwn: boolean;
  /** Each removed register above `aboveRound` had one of these keys, by `shortHashOf`. Releases up to 0.7.0 do not say that. */
  readonly latest?: { readonly aboveRound: number; readonly keys: readonly number[] } | undefined;
}

/** Too short to show which key it was. Two keys with the same hash only cause a doubt. */
export const shortHashOf = (hashes: Hashes, key: RecordKey): number => Number(BigInt.asUintN(24, hashes.text(key)));

/** Ends each complete copy. With it, a restore can tell whether a key that the copy lacks was deleted, lost, or had not arrived. */
export interface StoreSummary {
  readonly isBootstrapped: boolean;
  /** What the disk had when its node started. If another store had seen more before that, the disk was put back from an older copy. */
  readonly start: { readonly id: StoreId; readonly sequence: Sequence; readonly atMs: number };
  /** By store id. */
  readonly claims: Readonly<Record<string, Sequence>>;
  /** By namespace id. */
  readonly removed: Readonly<Record<string, Removals>>;
  /** Without rollbacks, whose undone writes must stay undone. */
  readonly losses: readonly Pick<Loss, 'stores' | 'namespaces' | 'mark'>[];
}

/** In a segment, the summary looks like a definition that is no namespace. So earlier releases read such a segment, and ignore that row. */
export const SUMMARY_KEY = definitionKey('_summary');
const DOT = { store: 'backup.summary' as StoreId, sequence: 1 as Sequence };

export function encodeSummary(summary: StoreSummary): Uint8Array {
  const body = Buffer.from(JSON.stringify(summary));
  const value = {
    dot: DOT,
    timeMs: 0,
    body,
    contentType: 'application/json',
    expiresAtMs: null,
    session: EMPTY_VECTOR,
  };
  return encodeRecord({ vector: new Map([[DOT.store, DOT.sequence]]), siblings: [value], ledger: [] });
}

/** @throws MalformedBytes */
export function decodeSummary(record: Uint8Array): StoreSummary {
  const text = Buffer.from(decodeRecord(record).siblings[0]?.body ?? []).toString();
  const summary = orUndefined(() => JSON.parse(text) as StoreSummary);
  if (!summary) throw new MalformedBytes('the summary of a store is not JSON');
  return summary;
}
