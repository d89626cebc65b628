import { isDeepStrictEqual } from 'node:util';
import type { LiveKey } from '../contract/live-key.ts';
import type { StorePoint } from '../points/restore-point.ts';
import { batchesOf } from './compare-reads.ts';
import type { RunningCluster, RunningStore } from './running-cluster.ts';

/*
 * If a key differs between a backup and the cluster, either the key has changed since, or the backup is wrong. Value
 * timestamps cannot decide which: a deleted key has none, and a write may reach a replica long after its timestamp. So
 * each store is queried for its changes after the sequence at which its backup ends. The backup is wrong if all stores
 * show the same state, and a replica has had that state since before its backup.
 */

/** The change feed shows a new strong key only some seconds after its write, once the store has recorded that the value was chosen. */
const CHANGE_FEED_DELAY_MS = 5_000;

/** A key that differs in the backup, with the values that the cluster shows. */
export interface Difference extends LiveKey {
  readonly kind: 'missing' | 'extra' | 'different';
  readonly bytes: number;
}

export type DifferenceFinding =
  | Difference['kind']
  | 'equal'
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
 * What a store reports about a key since its backup. `forgotten`: the store no longer knows which keys it has removed.
 * `not-copied`: the backup does not include the store's current disk.
 */
type Report = 'written' | 'removed' | 'unchanged' | 'forgotten' | 'not-copied' | 'no-answer';
type Reporter = (difference: Difference) => Report;

/** Yields each key with its finding. The values must have been read before this call, or a change in between could be missed. */
export async function* judgeDifferences(
  differences: readonly Difference[],
  copied: BackedUpNamespace,
  cluster: RunningCluster,
): AsyncGenerator<readonly [string, DifferenceFinding]> {
  if (differences.length === 0) return;
  const stores = await cluster.stores();
  const unsettled = await unsettledAmong(differences, copied.namespace, [...stores.values()]);
  const keys = new Set(differences.map(({ key }) => key));
  const reporters = new Map<string, Reporter>();
  for (const [name, store] of stores) reporters.set(name, await reporterOf(store, keys, copied));
  // A new cluster stores its first layout only after some seconds, and may be backed up before that.
  const isSameLayout = (await cluster.layoutVersion()) === (copied.layoutVersion ?? 1);
  const findingOf = async (difference: Difference): Promise<DifferenceFinding> => {
    const reportsOf = (names: Iterable<string>) =>
      new Set([...names].map((name) => reporters.get(name)?.(difference) ?? 'no-answer'));
    const all = reportsOf(stores.keys());
    if (unsettled.has(difference.key) || all.has('written')) return 'changed';
    const ofReplicas = all.size === 1 ? all : reportsOf(await cluster.replicasOf(copied.namespace, difference.key));
    return findingBy(ofReplicas, difference, isSameLayout);
  };
  for (const difference of differences) yield [difference.key, await findingOf(difference)];
}

function findingBy(reports: ReadonlySet<Report>, { kind }: Difference, isSameLayout: boolean): DifferenceFinding {
  // A row is removed only when all replicas know that it is dead. So a removal at one replica does not explain the difference if
  // another replica had the same state before its backup. But a store that became a replica later may never have seen the key.
  if (reports.has('unchanged') && (isSameLayout || kind !== 'extra'))
    return reports.has('no-answer') ? 'undecided' : kind;
  if (reports.has('removed')) return 'changed';
  return reports.has('forgotten') ? 'perhapsDeleted' : 'undecided';
}

/** The keys for which some store disagrees with the listing, because a write is still in flight. */
async function unsettledAmong(
  differences: readonly Difference[],
  namespace: string,
  stores: readonly (RunningStore | undefined)[],
): Promise<ReadonlySet<string>> {
  const unsettled = new Set<string>();
  for await (const batch of batchesOf(differences, ({ bytes }) => bytes)) {
    const keys = batch.map(({ key }) => key);
    const results = await Promise.all(stores.flatMap((store) => store?.read(namespace, keys) ?? []));
    for (const [at, { key, values }] of batch.entries())
      if (results.some((result) => !isDeepStrictEqual(result[at], values))) unsettled.add(key);
  }
  return unsettled;
}

async function reporterOf(
  store: RunningStore | undefined,
  keys: ReadonlySet<string>,
  { namespace, mayBeStrong, point }: BackedUpNamespace,
): Promise<Reporter> {
  if (!store) return () => 'no-answer';
  const copy = point.find(({ id }) => id === store.id);
  if (!copy) return () => 'not-copied';
  const copiedUpTo = copy.segments.reduce((last, { upTo }) => Math.max(last, upTo), 0);
  const changed = new Map<string, Report>();
  /** Returns whether the feed could be read to its end. */
  const readFrom = async (since: number): Promise<boolean> => {
    for (let page = await store.changes(namespace, since); page; page = await store.changes(namespace, page.upTo)) {
      for (const { key, sequence, isRemoved } of page.changes)
        if (sequence > copiedUpTo && keys.has(key)) changed.set(key, isRemoved ? 'removed' : 'written');
      if (page.isComplete) return true;
    }
    return false;
  };
  // When read from 0, the feed lists the current rows, and silently omits removals.
  const knowsRemovals = copiedUpTo > 0 && (await readFrom(copiedUpTo));
  if (!knowsRemovals && !(await readFrom(0))) return ({ key }) => changed.get(key) ?? 'no-answer';
  const newestMs = Math.max(...point.map(({ atMs }) => atMs));
  return ({ key, kind, writtenMs }) => {
    if (mayBeStrong && kind === 'missing' && writtenMs > newestMs - CHANGE_FEED_DELAY_MS) return 'written';
    return changed.get(key) ?? (kind === 'extra' && !knowsRemovals ? 'forgotten' : 'unchanged');
  };
}
