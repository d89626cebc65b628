import { isDeepStrictEqual } from 'node:util';
import type { LiveKey } from '../contract/live-key.ts';
import type { StorePoint } from '../points/restore-point.ts';
import { batchesOf } from './compare-reads.ts';
import type { RunningCluster, RunningStore } from './running-cluster.ts';

/*
 * A key that differs between a backup and the cluster has either changed since, or the backup is wrong. The dates of values cannot decide
 * that: a deleted key has none, and a write may reach a replica long after its date. So each store is asked what it has changed after the
 * sequence at which its copy ends. The backup is wrong if all stores show the same, and a replica has had that state since before its copy.
 */

/** The change feed shows a new strong key only some seconds after its write, once the store has noted that the value was chosen. */
const UNLISTED_MS = 5_000;

/** A key that the backup has otherwise, with what the cluster shows. */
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
  /** No change explains the difference. But a replica does not answer, or the replicas are not those that were copied. */
  | 'undecided';

interface Copied {
  readonly namespace: string;
  readonly mayBeStrong: boolean;
  readonly point: readonly StorePoint[];
  readonly layoutVersion: number | undefined;
}

/** What a store says about a key since its copy. */
type Report = 'written' | 'removed' | 'unchanged' | 'forgotten' | 'not-copied' | 'no-answer';
type Reporter = (difference: Difference) => Report;

/** Yields each key with its finding. The values must have been read before this call, or a change could slip between. */
export async function* judgeDifferences(
  differences: readonly Difference[],
  copied: Copied,
  cluster: RunningCluster,
): AsyncGenerator<readonly [string, DifferenceFinding]> {
  if (differences.length === 0) return;
  const stores = await cluster.stores();
  const unsettled = await unsettledAmong(differences, copied.namespace, [...stores.values()]);
  const keys = new Set(differences.map(({ key }) => key));
  const reporters = new Map<string, Reporter>();
  for (const [name, store] of stores) reporters.set(name, await reporterOf(store, keys, copied));
  // A new cluster stores its first layout only after some seconds, and may be copied before.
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
  // A row is removed only when all replicas know of its end. So a removal at one does not excuse another that had it before its copy.
  // But a store that has become a replica later may never have seen the key.
  if (reports.has('unchanged') && (isSameLayout || kind !== 'extra'))
    return reports.has('no-answer') ? 'undecided' : kind;
  if (reports.has('removed')) return 'changed';
  return reports.has('forgotten') ? 'perhapsDeleted' : 'undecided';
}

/** The keys that some store shows otherwise than the listing did, because a write is still on its way. */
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
  { namespace, mayBeStrong, point }: Copied,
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
  // From 0, the feed lists the present rows, and forgets removals without saying so.
  const knowsRemovals = copiedUpTo > 0 && (await readFrom(copiedUpTo));
  if (!knowsRemovals && !(await readFrom(0))) return ({ key }) => changed.get(key) ?? 'no-answer';
  const newestMs = Math.max(...point.map(({ atMs }) => atMs));
  return ({ key, kind, writtenMs }) => {
    if (mayBeStrong && kind === 'missing' && writtenMs > newestMs - UNLISTED_MS) return 'written';
    return changed.get(key) ?? (kind === 'extra' && !knowsRemovals ? 'forgotten' : 'unchanged');
  };
}
