// Computes how writes change the size of rows, for namespace quotas.

import { namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { bytesOfRow } from '@meridian/core/replication/digests/chunk-scan';
import { countsInQuotaUntilMs } from '@meridian/core/replication/stored-record';
import type { RecordWrite, UpdateView } from '../../../ports/store.ts';
import type { Catalog } from '../catalog/catalog.ts';

/** The number of bytes by which a key's row grows; negative if it shrinks. */
export interface RowGrowth {
  readonly key: RecordKey;
  readonly bytes: number;
}

/** Computes how much each write grows its row, for namespaces with a quota. `keys` are the keys of the update, in the order of `view`. */
export function computeGrowthOfWrites(
  writes: readonly RecordWrite[],
  keys: readonly RecordKey[],
  view: UpdateView,
  catalog: Catalog,
  wallMs: number,
): readonly RowGrowth[] {
  if (!writes.some(({ key }) => hasQuota(key, catalog))) return [];
  const indexByKey = new Map(keys.map((key, at) => [key, at]));
  return writes.flatMap(
    ({ key, record }) =>
      computeRowGrowth(key, view.record(indexByKey.get(key) as number), record, catalog, wallMs) ?? [],
  );
}

/**
 * Like `computeGrowthOfWrites`, for one row. `newRecord` is `null` if the row is removed. Returns `undefined` without a
 * quota.
 */
export function computeRowGrowth(
  key: RecordKey,
  oldRecord: Uint8Array | undefined,
  newRecord: Uint8Array | null | undefined,
  catalog: Catalog,
  wallMs: number,
): RowGrowth | undefined {
  return hasQuota(key, catalog)
    ? { key, bytes: liveBytes(key, newRecord, wallMs) - liveBytes(key, oldRecord, wallMs) }
    : undefined;
}

function hasQuota(key: RecordKey, catalog: Catalog): boolean {
  const namespace = catalog.byId(namespaceIdOf(key));
  return namespace !== undefined && namespace !== 'dropped' && namespace.quotaBytes !== undefined;
}

/**
 * The size of a row as quotas count it. Deleted and expired values count as 0, as they do in the background scan that measures
 * namespaces.
 */
function liveBytes(key: RecordKey, stored: Uint8Array | null | undefined, wallMs: number): number {
  if (!stored || countsInQuotaUntilMs(key, stored) <= wallMs) return 0;
  return bytesOfRow(key, stored);
}
