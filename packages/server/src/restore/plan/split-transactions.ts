import type { BackupNamespace, MergedRows } from '../merge/merged-rows.ts';
import type { PlanContext, WantedRestore } from './restore-plan.ts';

/**
 * Warns that a transaction may be restored only in part. That can happen if the restore takes only some keys of a
 * namespace that has had transactions, or mixes restored keys with live keys. They are mixed even with `replace`,
 * because the keys that later transactions created are kept.
 */
export async function warnOfPartialTransactions(
  wanted: WantedRestore,
  { id, name: namespace, definition }: BackupNamespace,
  rows: MergedRows,
  { cluster, observer }: PlanContext,
): Promise<void> {
  // Only two kinds of restore have a prefix: `keys` writes into the live namespace, and `copy` into a new one.
  if (!('prefix' in wanted)) return;
  const hasLiveKeys = () => cluster?.hasKeys(namespace).catch(() => true);
  if (!rows.hasTransactions(id)) {
    // The backup cannot show whether the first transaction came after the restore point.
    const isAmongLiveKeys = wanted.kind === 'keys' && definition.mode === 'strong' && (await hasLiveKeys());
    if (isAmongLiveKeys) await observer.warn({ kind: 'may-split', namespace, isOnlyLater: true });
    return;
  }
  if (wanted.prefix === '' && (wanted.kind === 'copy' || (await hasLiveKeys()) === false)) return;
  await observer.warn({ kind: 'may-split', namespace });
}
