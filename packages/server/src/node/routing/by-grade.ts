// Orders a key's replicas by health grade and distance, to choose where a request is sent. A *grade* rates how well
// a node, its disk and its links perform. A higher grade is worse: WELL, SLOW, VERY_SLOW, UNAVAILABLE.

import type { RecordKey } from '@meridian/core/base/ids';
import { sortFew } from '@meridian/core/base/sort-few';
import { preferenceList, type Replica } from '@meridian/core/cluster/placement/by-distance';
import { type Grade, SLOW, VERY_SLOW, WELL } from '../cluster/grade.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';

/** A replica's health grade, and the rank of its region among the key's regions, nearest first. */
interface Choice {
  readonly grade: Grade;
  readonly distance: number;
}

/** Sorts by grade, then by distance. All grades up to `tolerated` count as equal, so among them the nearest wins. */
export function compareByGradeAndDistance(one: Choice, other: Choice, tolerated: Grade): number {
  return Math.max(tolerated, one.grade) - Math.max(tolerated, other.grade) || one.distance - other.distance;
}

/**
 * The worst health grade that a request tolerates before it goes to another region, which may lack the latest writes
 * of an eventual key:
 * - WELL at the levels `quorum` and `strong`. The request asks a majority, so it misses nothing in another region.
 * - VERY_SLOW if the request must be ordered with the key's read-modify-writes (`isOrderedWithUpdates`), or must fail
 *   if another write came after the client's read (`rejectsOverlap`). Both need the latest writes: an increment in
 *   another region could return the same number twice.
 * - SLOW for all other requests.
 */
export function worstToleratedGrade({ level, isOrderedWithUpdates, rejectsOverlap }: RequestOptions): Grade {
  if (isOrderedWithUpdates || rejectsOverlap) return VERY_SLOW;
  return level === 'quorum' || level === 'strong' ? WELL : SLOW;
}

/**
 * The replicas of a key, best first. If this node's own links are bad, another region would be no faster, so
 * `tolerated` is raised to VERY_SLOW.
 */
export function replicasByHealthAndDistance(
  { catalog, peers, self }: Pick<NodeContext, 'catalog' | 'peers' | 'self'>,
  key: RecordKey,
  tolerated: Grade,
): readonly Replica[] {
  const replicas = preferenceList(catalog.replicas(key), self, (region) => peers.rttMs(region));
  const gradeOf = ({ store }: Replica): Grade => {
    // For this node's own store, the grade is that of the other nodes that share the store.
    const peer = peers.bestNodeOfStore(store);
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
      compareByGradeAndDistance(one, other, peers.ownHealth.links === WELL ? tolerated : VERY_SLOW) ||
      one.grade - other.grade,
  ).map(({ replica }) => replica);
}
