import type { BackupNamespace, MergedRows } from '../merge/merged-rows.ts';
import { RestoreRefused } from '../restore-errors.ts';
import type { PlanContext, WantedRestore } from './plan-restore.ts';

/**
 * Warns if a restore takes only some keys of a namespace that has had transactions. Who asks for all its keys expects them whole, and
 * among live keys they are not, even with `replace`: the keys that later transactions have created would stay.
 * @throws RestoreRefused
 */
export async function checkSplit(
  wanted: WantedRestore,
  { id, name: namespace, definition }: BackupNamespace,
  rows: MergedRows,
  { cluster, observer }: PlanContext,
  isAllowed = false,
): Promise<void> {
  if (!('prefix' in wanted)) return;
  if (!rows.hasTransactions(id)) {
    // The backup cannot tell whether the first transaction came after its moment.
    const isAmongLiveKeys =
      wanted.kind === 'keys' && definition.mode === 'strong' && (await cluster?.hasKeys(namespace));
    if (isAmongLiveKeys) await observer.warn({ kind: 'may-split', namespace, isOnlyLater: true });
    return;
  }
  if (wanted.prefix === '') {
    if (wanted.kind === 'copy' || (await cluster?.hasKeys(namespace)) === false) return;
    if (cluster && !isAllowed) throw new RestoreRefused({ kind: 'would-split', namespace });
  }
  await observer.warn({ kind: 'may-split', namespace });
}
