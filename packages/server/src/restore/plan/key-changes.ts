// Counts how many keys a restore would add, overwrite, remove and keep, for the plan that the operator reviews. It
// compares the backup with the *live* keys: those in the running cluster.

import { joinByKey } from '../compare/compare-live.ts';
import { haveSameValues } from '../compare/compare-reads.ts';
import type { RestoreCluster } from '../contract/dependencies.ts';
import type { ReturnedValue } from '../contract/live-key.ts';
import type { PlannedNamespace, RestorePlan } from './restore-plan.ts';

/**
 * The counts for one namespace. If the restore is limited to a key prefix, only keys with that prefix count. A live key
 * is `kept` if the restore leaves it alone, or writes the same values again. `notCounted` says why there are no counts:
 * the time ran out, or the keys could not be read.
 */
export type KeyChanges =
  | Readonly<Record<'added' | 'overwritten' | 'removed' | 'kept', number>>
  | { readonly notCounted: 'slow' | 'unreadable' };

interface Counting {
  readonly cluster: Pick<RestoreCluster, 'list'>;
  readonly nowMs: number;
  /** Ends the counting when its time is up. All namespaces share that time. */
  readonly signal: AbortSignal;
}

/**
 * Returns the counts by the name of the live namespace. It never fails, because an unreadable namespace may be the
 * reason for the restore.
 */
export async function countKeyChanges(plan: RestorePlan, counting: Counting): Promise<ReadonlyMap<string, KeyChanges>> {
  const changes = new Map<string, KeyChanges>();
  const notCounted = (): KeyChanges => ({ notCounted: counting.signal.aborted ? 'slow' : 'unreadable' });
  // Small namespaces come first, so that a large one does not use up their time.
  for (const planned of plan.namespaces.toSorted((a, b) => a.bytes - b.bytes))
    changes.set(planned.into, await count(planned, plan, counting).catch(notCounted));
  return changes;
}

/**
 * Counts for the backup's namespace `from`, which is restored to the live namespace `into`. `keys` is the number of
 * keys in the backup, of which `expired` have expired since. `wanted` is what the operator asked to restore.
 */
async function count(
  { from, into, keys, expired, isIntoEmpty }: PlannedNamespace,
  { wanted, rows }: RestorePlan,
  { cluster, nowMs, signal }: Counting,
): Promise<KeyChanges> {
  const counts = { added: 0, overwritten: 0, removed: 0, kept: 0 };
  if (isIntoEmpty) return { ...counts, added: keys - expired };
  // A restore of kind `keys` removes nothing, and overwrites only with `replace`. The other kinds replace the whole
  // namespace.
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
