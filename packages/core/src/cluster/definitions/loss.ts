// Describes data losses that affect a majority of a key's replicas, and merges the nodes' reports of them.

import type { NamespaceId, StoreId, StoreName } from '../../base/ids.ts';
import { majoritySize, type Replica } from '../placement/by-distance.ts';

/**
 * Records that acknowledged writes may be gone, because a majority of their replicas lost their data at the same time.
 * The affected strong keys are unavailable until an operator *accepts* the loss, and so agrees to continue without
 * those writes.
 *
 * If versions 8 and 9 of a key were lost, the next write must not get version 8 again. So accepting raises each
 * namespace's `versionBase`, the lower bound on new versions of its keys. A loss counts as accepted in a namespace once
 * `versionBase` is above the loss's `mark`. So no node can know of the acceptance and still use the old `versionBase`.
 */
export interface Loss {
  /** The stores that lost their data. */
  readonly stores: readonly StoreName[];
  /** The namespaces in which these stores form a majority for some keys. May include the catalog (metadata). */
  readonly namespaces: readonly NamespaceId[];
  /**
   * An upper bound on the `versionBase` of these namespaces when the loss was detected. It is derived from the clock,
   * so a later loss has a higher mark.
   */
  readonly mark: number;
  /**
   * Identifies the layout under which `stores` held the lost keys: its phase number (epoch), or its hash if it was
   * never changed online. Under any other layout, it is unknown which keys those were, so all keys of `namespaces`
   * count as affected.
   */
  readonly placedBy: number;
  /**
   * The ids of the lost disks, which are fenced (barred from the cluster) once the loss is accepted. If such a disk
   * reappears, its values must not replace newer ones.
   */
  readonly shutOut?: readonly StoreId[];
  /**
   * Whether the disks were rolled back to a snapshot, rather than lost entirely (a *plain* loss). The writes that a
   * rollback undid must stay undone, so a later restore from a backup omits them.
   */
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

/** Whether `one` makes `other` redundant: it is at least as recent, and covers the same or more data and disks. */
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
