import type { NamespaceId, StoreId, StoreName } from '../../base/ids.ts';
import { quorumOf, type Replica } from '../placement/by-distance.ts';

/**
 * Records that acknowledged writes may be gone, because a majority of their replicas lost their data at the same time.
 * The affected strong keys are unavailable until an operator *accepts* the loss, and so agrees to continue without
 * those writes.
 * The lost writes had version numbers, which must not be issued again. So accepting raises each namespace's
 * `versionBase`, the lower bound on new versions of its keys. A base above `mark` also shows that the loss is accepted,
 * so no node can know of the acceptance and still use the old base.
 */
export interface Loss {
  /** The stores that lost their data. */
  readonly stores: readonly StoreName[];
  /** The namespaces in which these stores form a majority for some keys. May include the catalog (metadata). */
  readonly namespaces: readonly NamespaceId[];
  /** An upper bound on the `versionBase` of these namespaces when the loss was detected. */
  readonly mark: number;
  /** Identifies how keys were assigned to stores then. If that has changed, it is unknown which keys they held. */
  readonly placedBy: number;
  /**
   * The ids of the lost disks, which are fenced (barred from the cluster) once the loss is accepted. If such a disk
   * reappears, its values must not replace newer ones.
   */
  readonly shutOut?: readonly StoreId[];
  /** Whether disks were rolled back to a snapshot. Restoring a backup omits the writes that the rollback undid. */
  readonly isRollback?: boolean;
}

export function areMajorityOf(stores: readonly StoreName[], replicas: readonly Replica[]): boolean {
  return replicas.filter(({ store }) => stores.includes(store)).length >= quorumOf(replicas.length);
}

export function rollbackMarks(losses: readonly Loss[]): readonly number[] {
  return losses.filter(({ isRollback }) => isRollback).map(({ mark }) => mark);
}

/** Adds the losses that are not already covered, and drops the known losses that they cover. Returns `known` itself if nothing is added. */
export function withLosses(known: readonly Loss[], reported: readonly Loss[]): readonly Loss[] {
  let merged = known;
  for (const loss of reported)
    if (!merged.some((other) => covers(other, loss)))
      merged = [...merged.filter((other) => !covers(loss, other)), loss];
  return merged;
}

/** Whether `one` makes `other` redundant: it is as recent, and includes all of its stores, namespaces and disks. */
function covers(one: Loss, other: Loss): boolean {
  if (one.mark < other.mark || one.placedBy !== other.placedBy) return false;
  // Release 0.6.0 forwards a rollback as a plain loss with the same mark. Otherwise neither kind covers the other.
  if (!one.isRollback !== !other.isRollback && !(one.isRollback && one.mark === other.mark)) return false;
  if (other.shutOut?.some((id) => !one.shutOut?.includes(id))) return false;
  const namespaces = new Set(one.namespaces);
  return (
    other.stores.every((store) => one.stores.includes(store)) && other.namespaces.every((id) => namespaces.has(id))
  );
}
