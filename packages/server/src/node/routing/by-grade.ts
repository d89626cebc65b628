import type { RecordKey } from '@meridian/core/base/ids';
import { sortFew } from '@meridian/core/base/sort-few';
import { preferenceList, type Replica } from '@meridian/core/cluster/placement/by-distance';
import { type Grade, SLOW, VERY_SLOW, WELL } from '../cluster/grade.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';

/** A replica, and the place of its region among those of the key, from the nearest. */
interface Choice {
  readonly grade: Grade;
  readonly distance: number;
}

/** The nearest region keeps its place while its replica has no worse grade than `borne`. */
export function compareRegions(one: Choice, other: Choice, tolerated: Grade): number {
  return Math.max(tolerated, one.grade) - Math.max(tolerated, other.grade) || one.distance - other.distance;
}

/**
 * The worst grade that a request bears before it goes to another region, which may lack the latest writes of an eventual key. That does not
 * matter to one that asks a majority. But a counter would give a number twice there, so what needs the decider stays while it can.
 */
export function gradeToleratedBy({ level, isOrderedWithUpdates, rejectsOverlap }: RequestOptions): Grade {
  if (isOrderedWithUpdates || rejectsOverlap) return VERY_SLOW;
  return level === 'quorum' || level === 'strong' ? WELL : SLOW;
}

/** The replicas of a key, the best first. A node whose own links are bad gains nothing by leaving its region. */
export function replicasByGrade(
  { catalog, peers, self }: Pick<NodeContext, 'catalog' | 'peers' | 'self'>,
  key: RecordKey,
  tolerated: Grade,
): readonly Replica[] {
  const replicas = preferenceList(catalog.replicas(key), self, (region) => peers.rttMs(region));
  const gradeOf = ({ store }: Replica): Grade => {
    // The own store stands here for the other nodes that share it.
    const peer = peers.ofStore(store);
    return peer ? peers.gradeOf(peer) : WELL;
  };
  if (replicas.every((replica) => gradeOf(replica) === WELL)) return replicas;
  const choices = replicas.map((replica) => ({
    replica,
    grade: gradeOf(replica),
    distance: replicas.findIndex(({ region }) => region === replica.region),
  }));
  return sortFew(
    choices,
    (one, other) =>
      compareRegions(one, other, peers.own.links === WELL ? tolerated : VERY_SLOW) || one.grade - other.grade,
  ).map(({ replica }) => replica);
}
