// Describes data losses that affect a majority of a key's replicas, and merges the nodes' reports of them.

import type { NamespaceId, StoreId, StoreName } from '../../base/ids.ts';
import { majoritySize, type Replica } from '../placement/by-distance.ts';

/**
 * Records that acknowledged writes may be gone, because a majority of their replicas lost their data at the same time.
 * The affected strong keys are unavailable until an operator *accepts* the loss: agrees to continue without the writes.
 *
 * The lost writes had versions, which must not be issued again. So each namespace has a `versionBase`, which all new
 * versions exceed, and each loss has a `mark`, a number derived from the clock. Accepting a loss with the mark 500
 * raises `versionBase` above 500. Nothing else records the acceptance in a namespace: a node serves the keys again when
 * it sees `versionBase > mark`, and at that point it necessarily issues the higher versions.
 */
export interface Loss {
  /** The stores that lost their data. */
  readonly stores: readonly StoreName[];
  /** The namespaces in which these stores form a majority for some keys. May include the catalog (metadata). */
  readonly namespaces: readonly NamespaceId[];
  /**
   * At least the `versionBase` that each of `namespaces` had when the loss was detected, so the loss starts out as not
   * accepted. A later loss has a higher mark.
   */
  readonly mark: number;
  /**
   * Identifies the layout at the time of the loss: by its epoch (a counter of layout change phases), or by its hash if
   * it was never changed online. While this layout is current, the affected keys are those with a majority of their
   * replicas in `stores`. Under any other layout, all keys of `namespaces` count as affected.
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
  // same mark, because stores of release 0.6.0 recorded a rollback without `isRollback`.
  if (!one.isRollback !== !other.isRollback && !(one.isRollback && one.mark === other.mark)) return false;
  if (other.shutOut?.some((id) => !one.shutOut?.includes(id))) return false;
  const namespaces = new Set(one.namespaces);
  return (
    other.stores.every((store) => one.stores.includes(store)) && other.namespaces.every((id) => namespaces.has(id))
  );
}
