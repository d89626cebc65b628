import type { BackupStatus } from '@meridian/client/api/types';
import { withRetries } from '../../bulk/retry-policy.ts';
import type { Observer, Time } from '../contract/dependencies.ts';

const POLL_MS = 250;

/** The cluster calls needed for a backup to one target. */
export interface BackupCluster {
  /** Asks every reachable store to back up what the target lacks. Idempotent. */
  start(): Promise<BackupStatus>;
  status(): Promise<BackupStatus>;
}

/** Each store's finished or failed backup, and the stores that could not be reached. */
export interface TakenBackup extends Pick<BackupStatus, 'stores' | 'missing'> {
  /** The namespaces that the target does not receive. */
  readonly omitted: readonly string[];
  /** Those of them that no other target receives either, as far as the cluster knows. */
  readonly unprotected: readonly string[];
}

/** Backs up all stores to the target, and waits until all have finished. The nodes do the work, in `node/backup/`. */
export async function takeBackup(
  target: string,
  cluster: BackupCluster,
  { pause }: Time,
  observer: Observer,
): Promise<TakenBackup> {
  let status = await cluster.start();
  const askedStores = new Set<string>();
  const progress = observer.progress('backed up', 1_000);
  try {
    for (;;) {
      for (const { store } of status.stores) askedStores.add(store);
      await pause(POLL_MS);
      status = await withRetries(() => cluster.status(), pause);
      const stores = status.stores.filter((store) => store.target === target);
      const storesWithThisBackup = new Set(stores.map(({ store }) => store));
      // A store is unaware of this backup if its node was unreachable at the start, or has restarted since.
      const mustAskAgain = status.stores.some(
        ({ store }) => !askedStores.has(store) || !storesWithThisBackup.has(store),
      );
      if (mustAskAgain) status = await withRetries(() => cluster.start(), pause);
      else if (stores.every(({ state }) => state !== 'running'))
        return { stores, missing: status.missing, ...omissionsOf(target, status) };
      // Each store's `share` is the fraction of its backup that is done. Progress is reported in thousandths.
      const share = stores.reduce((sum, store) => sum + store.share, 0) / Math.max(1, stores.length);
      const records = stores.reduce((sum, store) => sum + store.records, 0);
      progress.update(Math.floor(1_000 * share), records);
    }
  } finally {
    progress.stop();
  }
}

function omissionsOf(
  target: string,
  { targets, uncovered }: BackupStatus,
): Pick<TakenBackup, 'omitted' | 'unprotected'> {
  const omitted = targets.find((one) => one.target === target)?.omitted ?? [];
  const isUnprotected = (name: string): boolean =>
    uncovered.includes(name) && targets.every((one) => !one.restorableAtMs || one.omitted?.includes(name));
  return { omitted, unprotected: omitted.filter(isUnprotected) };
}
