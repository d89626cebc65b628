// Describes data losses that affect a majority of a key's replicas, and merges the nodes' reports of them.

import type { NamespaceId, StoreId, StoreName } from '../../base/ids.ts';
import { majoritySize, type Replica } from '../placement/by-distance.ts';

/**
 * Records that acknowledged writes may be gone, because a majority of their replicas lost their data at the same time.
 * The affected strong keys are unavailable until an operator *accepts* the loss, and so agrees to continue without
 * those writes.
 *
 * If versions 8 and 9 of a key were lost, the next write must not get version 8 again. So accepting raises each
 * namespace's `versionBase`, the lower bound on new versions of its keys. The raised base is also the record of the
 * acceptance: a loss counts as accepted once the base is above its `mark`. So no node can know of the acceptance and
 * still use the old base.
 */
export interface Loss {
  /** The stores that lost their data. */
  readonly stores: readonly StoreName[];
  /** The namespaces in which these stores form a majority for some keys. May include the catalog (metadata). */
  readonly namespaces: readonly NamespaceId[];
  /** An upper bound on the `versionBase` of these namespaces when the loss was detected. */
  readonly mark: number;
  /**
   * Identifies the assignment of keys to stores when the loss was detected. If the assignment has changed since, it is
   * unknown which keys `stores` held.
   */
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
  return replicas.filter(({ store }) => stores.includes(store)).length >= majoritySize(replicas.length);
}

/** The `mark` of each loss that was caused by rolling disks back to a snapshot. */
export function rollbackMarks(losses: readonly Loss[]): readonly number[] {
  return losses.filter(({ isRollback }) => isRollback).map(({ mark }) => mark);
}

/** Adds the `reported` losses to the `known` ones, and drops redundant ones. Returns `known` itself if none is new. */
export function mergeLosses(known: readonly Loss[], reported: readonly Loss[]): readonly Loss[] {
  let merged = known;
  for (const loss of reported)
    if (!merged.some((other) => covers(other, loss)))
      merged = [...merged.filter((other) => !covers(loss, other)), loss];
  return merged;
}

/** Whether `one` makes `other` redundant: it is as recent, and includes all of its stores, namespaces and disks. */
function covers(one: Loss, other: Loss): boolean {
  if (one.mark < other.mark || one.placedBy !== other.placedBy) return false;
  // A rollback and a plain loss do not cover each other, with one exception: a rollback covers a plain loss with the
  // same mark, because nodes of release 0.6.0 forward a rollback without `isRollback`.
  if (!one.isRollback !== !other.isRollback && !(one.isRollback && one.mark === other.mark)) return false;
  if (other.shutOut?.some((id) => !one.shutOut?.includes(id))) return false;
  const namespaces = new Set(one.namespaces);
  return (
    other.stores.every((store) => one.stores.includes(store)) && other.namespaces.every((id) => namespaces.has(id))
  );
}
