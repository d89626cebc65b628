import { joinByKey } from '../compare/compare-live.ts';
import { haveSameValues } from '../compare/compare-reads.ts';
import type { RestoreCluster } from '../contract/dependencies.ts';
import type { ReturnedValue } from '../contract/live-key.ts';
import type { PlannedNamespace, RestorePlan } from './restore-plan.ts';

/**
 * A restore's effect on the live keys of a namespace, or on those with its prefix. `kept` includes keys that equal the
 * backup.
 */
export type KeyChanges =
  | Readonly<Record<'added' | 'overwritten' | 'removed' | 'kept', number>>
  | { readonly notCounted: 'slow' | 'unreadable' };

interface Counting {
  readonly cluster: Pick<RestoreCluster, 'list'>;
  readonly nowMs: number;
  /** Aborts the counting of all namespaces. */
  readonly signal: AbortSignal;
}

/**
 * Compares a plan with the live keys, by namespace. It never fails, because an unreadable namespace may be the reason
 * for the restore.
 */
export async function countKeyChanges(plan: RestorePlan, counting: Counting): Promise<ReadonlyMap<string, KeyChanges>> {
  const changes = new Map<string, KeyChanges>();
  const notCounted = (): KeyChanges => ({ notCounted: counting.signal.aborted ? 'slow' : 'unreadable' });
  // Small namespaces come first, so that a large one does not use up their time.
  for (const planned of plan.namespaces.toSorted((a, b) => a.bytes - b.bytes))
    changes.set(planned.into, await count(planned, plan, counting).catch(notCounted));
  return changes;
}

async function count(
  { from, into, keys, expired, isIntoEmpty }: PlannedNamespace,
  { wanted, rows }: RestorePlan,
  { cluster, nowMs, signal }: Counting,
): Promise<KeyChanges> {
  const counts = { added: 0, overwritten: 0, removed: 0, kept: 0 };
  if (isIntoEmpty) return { ...counts, added: keys - expired };
  // A restore of kind `keys` writes into the live namespace, and removes nothing. The other kinds replace it whole.
  const { prefix, replace } = wanted.kind === 'keys' ? wanted : { prefix: '', replace: true };
  const isUnexpired = ({ expiresAtMs }: Pick<ReturnedValue, 'expiresAtMs'>): boolean =>
    expiresAtMs === null || expiresAtMs > nowMs;
  // Each key comes with its state in the backup (`backedUp`) and in the cluster (`live`). Either may be missing.
  for await (const { backedUp, live } of joinByKey(rows.keys(from), cluster.list(into, { prefix, signal }))) {
    signal.throwIfAborted();
    const values = backedUp?.values.filter(isUnexpired) ?? [];
    if (!live) counts.added += values.length > 0 ? 1 : 0;
    else if (values.length === 0) counts[wanted.kind === 'keys' ? 'kept' : 'removed'] += 1;
    else counts[replace && !haveSameValues(live.values, values) ? 'overwritten' : 'kept'] += 1;
  }
  return counts;
}
