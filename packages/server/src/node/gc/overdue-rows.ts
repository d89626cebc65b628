import type { RecordKey, StoreName } from '@meridian/core/base/ids';
import { RECORD_KEYS_MAX } from '@meridian/core/protocol/fields';
import { descends } from '@meridian/core/record/causality/version-vector';
import { decodeVector } from '@meridian/core/record/codec/record-codec';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import type { NodeContext } from '../store/context.ts';
import type { ClaimReports } from './claim-reports.ts';
import type { RemovableRow, WaitingRow } from './dead-rows.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'peers'>;

/**
 * How long an expired row waits for normal removal, before this store fetches the key from the other
 * replicas to check that none has extended its TTL. Normal removal takes only a few pings. This wait
 * is much longer, because fetching transfers whole records.
 */
const OVERDUE_MS = 15_000;
const TIMEOUT_MS = 10_000;

/**
 * Lets a store remove expired rows even when its disk is full. Returns the rows of `waiting` that turn out to be removable.
 * An expired value may be removed only if no replica has extended its TTL, and each has promised that it never
 * will. Normally this store checks the first condition by merging all writes that a replica made before its
 * promise. A full disk cannot merge anything. So this function fetches the key from each replica that has promised,
 * and checks that the replica has no write to the key that this store lacks.
 * `dueMs` is the cutoff for normal removal, which applies to the rows that had expired by then.
 */
export async function findRemovableOverdueRows(
  context: Dependencies,
  reports: ClaimReports,
  waiting: readonly WaitingRow[],
  dueMs: number,
): Promise<readonly RemovableRow[]> {
  const overdue = waiting
    .filter(({ record }) => expiryMsOf(record) > 0 && expiryMsOf(record) <= dueMs - OVERDUE_MS)
    .map((row) => ({ ...row, vector: decodeVector(row.record) }))
    .filter((row) => row.blockingStores.every((store) => hasPromised(context, reports, store, row)));
  const possiblyChanged = new Set<RecordKey>();
  for (const store of new Set(overdue.flatMap(({ blockingStores }) => blockingStores))) {
    const rowsToCheck = overdue.filter(({ blockingStores }) => blockingStores.includes(store));
    for (let at = 0; at < rowsToCheck.length; at += RECORD_KEYS_MAX) {
      const batch = rowsToCheck.slice(at, at + RECORD_KEYS_MAX);
      for (const key of await fetchPossiblyChangedKeys(context, store, batch)) possiblyChanged.add(key);
    }
  }
  return overdue.filter(({ key }) => !possiblyChanged.has(key));
}

/** When the record's last value expires. 0 if the record is deleted. */
function expiryMsOf(record: Uint8Array): number {
  return collectableFromMs(record) ?? Number.POSITIVE_INFINITY;
}

/** Whether `store` is known to have merged all writes of the row, and has promised in its latest ping not to extend the row's TTL. */
function hasPromised({ peers }: Dependencies, reports: ClaimReports, store: StoreName, row: RemovableRow): boolean {
  const peer = peers.bestNodeOfStore(store);
  const report = reports.latestUsableReport(store);
  if (!peer || !report || !peers.isLive(peer) || !peer.isBootstrapped || peer.storeId !== report.id) return false;
  return descends(report.claims, row.vector) && peer.expiryPromiseMs >= expiryMsOf(row.record);
}

/**
 * Fetches the rows' keys from `store`, and returns the keys for which `store` has a write that the
 * local row lacks. If `store` does not respond, all keys are returned.
 */
async function fetchPossiblyChangedKeys(
  { peers, calls }: Dependencies,
  store: StoreName,
  rows: readonly RemovableRow[],
): Promise<readonly RecordKey[]> {
  const keys = rows.map(({ key }) => key);
  const peer = peers.bestNodeOfStore(store);
  const response =
    peer &&
    (await calls.call(peer.node, 'removal', { timeoutMs: TIMEOUT_MS }, { kind: 'fetch', keys }).catch(() => undefined));
  if (!response) return keys;
  const peerRecords = new Map(response);
  const isChanged = ({ key, vector }: RemovableRow): boolean => {
    const bytes = peerRecords.get(key);
    return bytes !== undefined && !descends(vector, decodeVector(bytes));
  };
  return rows.filter(isChanged).map(({ key }) => key);
}
