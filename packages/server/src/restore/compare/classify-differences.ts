import { isDeepStrictEqual } from 'node:util';
import type { LiveKey } from '../contract/live-key.ts';
import type { StorePoint } from '../points/restore-point.ts';
import { batchesOf } from './compare-reads.ts';
import type { RunningCluster, RunningStore } from './running-cluster.ts';

/*
 * If a key differs between a backup and the cluster, either the key has changed since, or the backup is wrong. Value
 * timestamps cannot decide which: a deleted key has none, and a write may reach a replica long after its timestamp. So
 * each store is queried for its changes after the sequence at which its backup ends. The backup is wrong if all stores
 * agree on the key's current value, and some replica has not changed the key since that replica was backed up.
 */

/** The change feed shows a new strong key only some seconds after its write, once the store has recorded that the value was chosen. */
const CHANGE_FEED_DELAY_MS = 5_000;

/** A key that differs in the backup, with the values that the cluster shows. */
export interface Difference extends LiveKey {
  /** `missing`: only the cluster has the key. `extra`: only the backup has it. `different`: their values differ. */
  readonly kind: 'missing' | 'extra' | 'different';
  /** The approximate memory that this object takes. */
  readonly bytes: number;
}

export type DifferenceFinding =
  | Difference['kind']
  | 'equal'
  /** The key was written or deleted after the backup, which explains the difference. */
  | 'changed'
  /** Only the backup has the key, and its replicas no longer know which keys they have deleted since. */
  | 'perhapsDeleted'
  /** No change explains the difference, but a replica does not respond, or the replicas are not those that were backed up. */
  | 'undecided';

/** Describes the backup of the namespace that is compared. `point` has each store's backup. */
interface BackedUpNamespace {
  readonly namespace: string;
  readonly mayBeStrong: boolean;
  readonly point: readonly StorePoint[];
  readonly layoutVersion: number | undefined;
}

/**
 * What a store reports about a key since its backup.
 * - `written`: the key's row has changed. That includes a delete whose tombstone still exists.
 * - `removed`: the key was deleted or has expired, and its row has been garbage-collected.
 * - `forgotten`: the store no longer knows which keys it has removed.
 * - `not-copied`: the backup does not include the store's current disk.
 */
type Report = 'written' | 'removed' | 'unchanged' | 'forgotten' | 'not-copied' | 'no-answer';
/** Returns one store's report on a key. */
type Reporter = (difference: Difference) => Report;

/** Yields each key with its finding. The values must have been read before this call, or a change in between could be missed. */
export async function* classifyDifferences(
  differences: readonly Difference[],
  backup: BackedUpNamespace,
  cluster: RunningCluster,
): AsyncGenerator<readonly [string, DifferenceFinding]> {
  if (differences.length === 0) return;
  const stores = await cluster.stores();
  const inFlightKeys = await keysWithWritesInFlight(differences, backup.namespace, [...stores.values()]);
  const keys = new Set(differences.map(({ key }) => key));
  const reporters = new Map<string, Reporter>();
  for (const [name, store] of stores) reporters.set(name, await buildReporter(store, keys, backup));
  // A new cluster stores its first layout (version 1) only after some seconds, so an earlier backup has no version.
  const isSameLayout = (await cluster.layoutVersion()) === (backup.layoutVersion ?? 1);
  const findingOf = async (difference: Difference): Promise<DifferenceFinding> => {
    const reportsOf = (names: Iterable<string>) =>
      new Set([...names].map((name) => reporters.get(name)?.(difference) ?? 'no-answer'));
    const storeReports = reportsOf(stores.keys());
    if (inFlightKeys.has(difference.key) || storeReports.has('written')) return 'changed';
    // If all stores report the same, there is no need to ask which of them are the key's replicas.
    const replicaReports =
      storeReports.size === 1 ? storeReports : reportsOf(await cluster.replicasOf(backup.namespace, difference.key));
    return findingFromReports(replicaReports, difference, isSameLayout);
  };
  for (const difference of differences) yield [difference.key, await findingOf(difference)];
}

function findingFromReports(
  reports: ReadonlySet<Report>,
  { kind }: Difference,
  isSameLayout: boolean,
): DifferenceFinding {
  // Suppose that only the backup has the key (`extra`), replica A reports `removed`, and B reports `unchanged`. A
  // tombstone is removed only once all replicas have it, so B had the delete before its backup: the backup is wrong.
  // That does not follow after a layout change, because B may be a new replica that has never seen the key.
  if (reports.has('unchanged') && (isSameLayout || kind !== 'extra'))
    return reports.has('no-answer') ? 'undecided' : kind;
  if (reports.has('removed')) return 'changed';
  return reports.has('forgotten') ? 'perhapsDeleted' : 'undecided';
}

/** Rereads the keys at each store, and returns those for which some store has other values than the `Difference`. */
async function keysWithWritesInFlight(
  differences: readonly Difference[],
  namespace: string,
  stores: readonly (RunningStore | undefined)[],
): Promise<ReadonlySet<string>> {
  const inFlightKeys = new Set<string>();
  for await (const batch of batchesOf(differences, ({ bytes }) => bytes)) {
    const keys = batch.map(({ key }) => key);
    const results = await Promise.all(stores.flatMap((store) => store?.read(namespace, keys) ?? []));
    for (const [at, { key, values }] of batch.entries())
      if (results.some((result) => !isDeepStrictEqual(result[at], values))) inFlightKeys.add(key);
  }
  return inFlightKeys;
}

async function buildReporter(
  store: RunningStore | undefined,
  keys: ReadonlySet<string>,
  { namespace, mayBeStrong, point }: BackedUpNamespace,
): Promise<Reporter> {
  if (!store) return () => 'no-answer';
  const storeBackup = point.find(({ id }) => id === store.id);
  if (!storeBackup) return () => 'not-copied';
  // A store's backup consists of segments, each of which covers its writes up to the sequence `upTo`.
  const backedUpSequence = storeBackup.segments.reduce((last, { upTo }) => Math.max(last, upTo), 0);
  const reportByKey = new Map<string, Report>();
  /** Returns whether the feed could be read to its end. */
  const readFrom = async (since: number): Promise<boolean> => {
    for (let page = await store.changes(namespace, since); page; page = await store.changes(namespace, page.upTo)) {
      for (const { key, sequence, isRemoved } of page.changes)
        if (sequence > backedUpSequence && keys.has(key)) reportByKey.set(key, isRemoved ? 'removed' : 'written');
      if (page.isComplete) return true;
    }
    return false;
  };
  // Read from sequence 0, the feed lists the current rows, and silently omits removals. That is the fallback if the
  // store no longer knows which keys it has removed since its backup.
  const knowsRemovals = backedUpSequence > 0 && (await readFrom(backedUpSequence));
  if (!knowsRemovals && !(await readFrom(0))) return ({ key }) => reportByKey.get(key) ?? 'no-answer';
  const newestMs = Math.max(...point.map(({ atMs }) => atMs));
  return ({ key, kind, writtenMs }) => {
    // A strong key that was created just before the backup ended may not have been recorded as chosen yet. The backup
    // is not wrong to lack it, so it is treated as written since.
    if (mayBeStrong && kind === 'missing' && writtenMs > newestMs - CHANGE_FEED_DELAY_MS) return 'written';
    return reportByKey.get(key) ?? (kind === 'extra' && !knowsRemovals ? 'forgotten' : 'unchanged');
  };
}
