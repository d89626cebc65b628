import { MeridianError } from '@meridian/core/base/errors';
import type { RegionName, StoreName } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { PARTITIONS, type Partition } from '@meridian/core/cluster/placement/partition';
import { isEnough } from '@meridian/core/cluster/placement/quorum';
import { type Grade, SLOW, WELL } from '../../cluster/grade.ts';
import type { Peer } from '../../cluster/peer.ts';
import { quorumUnavailable } from '../../runtime/errors.ts';
import type { RequestOptions } from '../../service/request.ts';
import { replicasPerRegion } from '../../store/catalog/catalog.ts';
import type { NodeContext } from '../../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'bootstrap' | 'peers' | 'placement' | 'self' | 'status'>;

/** Chooses the stores that a listing has to read from. */

/**
 * Chooses stores that together hold every key of the namespace: all live ones at level quorum, and otherwise those of the nearest region
 * that has all keys. `failed` stores are left out.
 * @throws REPLICA_UNAVAILABLE, QUORUM_UNAVAILABLE
 */
export function storesToAsk(
  context: Dependencies,
  namespace: Namespace,
  options: RequestOptions,
  failed?: ReadonlySet<StoreName>,
): readonly StoreName[] {
  const { placement, peers, self, bootstrap } = context;
  const isBootstrapped = (store: StoreName): boolean =>
    store === self.store ? bootstrap.isBootstrapped() : peers.ofStore(store)?.isBootstrapped === true;
  /** Whether the store has finished its bootstrap and, if it uses a database, that database answers. */
  const isWell = (store: StoreName): boolean =>
    store === self.store
      ? context.status.isStoreReadable
      : isBootstrapped(store) && peers.ofStore(store)?.isServing === true;
  const isLive = (store: StoreName): boolean =>
    !failed?.has(store) && (store === self.store || peers.isStoreLive(store));
  const hasGrade = (gradeMax: Grade) => (store: StoreName) =>
    isWell(store) && (store === self.store || peers.pastGradeOf(peers.ofStore(store) as Peer) <= gradeMax);
  const holders = placement.layout.regions.filter(({ name }) => replicasPerRegion(namespace, name) > 0);
  if (options.level === 'quorum') {
    const live = holders
      .flatMap((region) => region.stores.map(({ name }) => name))
      .filter((store) => isLive(store) && (store !== self.store || isBootstrapped(store)));
    const problem = quorumProblem(context, namespace, new Set(live));
    if (problem) throw problem;
    return live;
  }
  const distance = (region: RegionName): number => (region === self.region ? -1 : peers.rttMs(region));
  const nearestFirst = [...holders].sort((a, b) => distance(a.name) - distance(b.name));
  // Prefer stores that are not very slow, then those whose database answers, then any bootstrapped stores. The last resort is a store that
  // is still being bootstrapped, although it lacks some keys.
  for (const tests of [
    [hasGrade(WELL), peers.own.links === WELL ? hasGrade(SLOW) : isWell],
    [isWell],
    [isBootstrapped],
    [() => true],
  ]) {
    for (const region of nearestFirst) {
      const live = tests
        .map((isEnough) => region.stores.map(({ name }) => name).filter((store) => isLive(store) && isEnough(store)))
        .find((stores) => coversRegion(context, namespace, region.name, new Set(stores), region.stores.length));
      if (live) return live;
    }
  }
  throw new MeridianError(
    'REPLICA_UNAVAILABLE',
    'No region whose stores hold the whole namespace can be reached. Try again later.',
    {
      missingRegions: holders.map(({ name }) => name),
    },
  );
}

function coversRegion(
  context: Dependencies,
  namespace: Namespace,
  region: RegionName,
  live: ReadonlySet<StoreName>,
  stores: number,
): boolean {
  // All stores of a region together hold every key, except during a layout change, when the region may not have received its keys yet, or
  // may have given them up already.
  if (live.size === stores && !context.catalog.layout.isChanging) return true;
  if (live.size === 0) return false;
  return everyPartition((partition) =>
    context.catalog
      .replicasAt(namespace, partition)
      .some((replica) => replica.region === region && live.has(replica.store)),
  );
}

/** Returns QUORUM_UNAVAILABLE unless these stores form a quorum for every partition of the namespace. */
export function quorumProblem(
  context: Dependencies,
  namespace: Namespace,
  reachable: ReadonlySet<StoreName>,
): MeridianError | undefined {
  let problem: MeridianError | undefined;
  everyPartition((partition) => {
    const replicas = context.catalog.replicasAt(namespace, partition);
    const quorum = context.catalog.quorum(replicas);
    const missing = replicas.filter(({ store }) => !reachable.has(store));
    const reached = replicas.length - missing.length;
    if (isEnough(quorum, { size: reached, has: (store) => reachable.has(store) })) return true;
    problem = quorumUnavailable(quorum, reached, missing, 'Nothing was read.');
    return false;
  });
  return problem;
}

function everyPartition(holds: (partition: Partition) => boolean): boolean {
  for (let partition = 0; partition < PARTITIONS; partition++) if (!holds(partition as Partition)) return false;
  return true;
}
