import type { RecordKey } from '@meridian/core/base/ids';
import { preferenceList, type Replica } from '@meridian/core/cluster/placement/by-distance';
import { type Grade, SLOW, WELL } from '../cluster/grade.ts';
import type { NodeContext } from '../store/context.ts';

/** A replica, and the place of its region among those of the key, from the nearest. */
interface Choice {
  readonly grade: Grade;
  readonly distance: number;
}

/**
 * Orders the replicas of an eventual key by their regions. A slow one keeps its region's place unless it is very slow, because another
 * region may lack its latest writes.
 */
export function compareRegions(one: Choice, other: Choice): number {
  return Math.max(SLOW, one.grade) - Math.max(SLOW, other.grade) || one.distance - other.distance;
}

/** The replicas of a key, the best first. With `areAlike`, any of them gives the same answer, as for a request that needs a majority. */
export function replicasByGrade(
  { catalog, peers, self }: Pick<NodeContext, 'catalog' | 'peers' | 'self'>,
  key: RecordKey,
  areAlike: boolean,
): readonly Replica[] {
  const replicas = preferenceList(catalog.replicas(key), self, (region) => peers.rttMs(region));
  const gradeOf = ({ store }: Replica): Grade => {
    // The own store stands here for the other nodes that share it.
    const peer = peers.ofStore(store);
    return peer ? peers.gradeOf(peer) : WELL;
  };
  if (replicas.every((replica) => gradeOf(replica) === WELL)) return replicas;
  return replicas
    .map((replica) => ({
      replica,
      grade: gradeOf(replica),
      distance: replicas.findIndex(({ region }) => region === replica.region),
    }))
    .sort((one, other) => (areAlike ? 0 : compareRegions(one, other)) || one.grade - other.grade)
    .map(({ replica }) => replica);
}
