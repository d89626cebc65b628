// The risks of a restore: the reasons why a restored namespace may be wrong. See docs/internals/storage.md.
//
// A restore merges *copies*, each the backup of one store. They are made at different times, so together they can hold
// half of a transaction. A *cut* prevents that: it is a snapshot that is consistent across stores.
//
// The copy of a disk that is gone may have writes that no other disk has. Such a disk is one of two kinds:
// - *Lost*: a majority of some keys' replicas went, such as 2 of 3. The cluster reports a *loss*, and continues without
//   the last writes to these keys.
// - *Replaced*: only a minority went, such as 1 of 3. The cluster reports no loss, and lacks only the writes that the
//   disk had not yet replicated.

import type { StoreId } from '@meridian/core/base/ids';

/** Below, "the keys" are the affected keys of a `RestoreRisk`, and "these stores" are its `stores`. */
export type RiskReason =
  /** Only older copies have the keys. The stores with later copies may have deleted them, or never received them. */
  | 'older-copy'
  /** Only the copy of a lost disk has the keys. They may have been deleted since. */
  | 'lost-disk'
  /** The copy of a lost disk is corrupt, so some of its writes cannot be recovered. */
  | 'lost-disk-damaged'
  /** These eventual keys have writes that a replaced disk backed up, but never replicated. */
  | 'replaced-disk'
  /**
   * Only lost disks have the last writes to these strong keys, and clients have written other keys since. Restoring
   * both may give a state that never existed. Say `order/1` bought the last ticket, and was lost. The ticket then
   * looked unsold, so `order/2` bought it. A restore of both orders would have sold one ticket twice.
   */
  | 'written-since-loss'
  /**
   * Only lost disks have the keys' last writes from before a loss. Clients have since overwritten the keys, possibly
   * without seeing those writes.
   */
  | 'overwritten-since-loss'
  /**
   * The keys changed between the last cut and a loss. No cut covers these changes, so the copies may have only half of
   * a transaction: the debit of a transfer, say, while its credit was on a lost disk and not yet backed up.
   */
  | 'lost-since-cut'
  /**
   * The namespace has had transactions, and no cut from before a loss covers enough of its stores. The affected keys
   * are those whose writes were lost.
   */
  | 'no-cut-before-loss'
  /**
   * These stores' disks were rolled back to older snapshots, and too few stores have been backed up
   * since to determine the state with which the cluster continued.
   */
  | 'disks-put-back'
  /**
   * Keys may be missing. These stores were last backed up before the namespace was created, or filled by an earlier
   * restore. So their copies lack even its oldest keys, and the other stores' copies do not cover all keys.
   */
  | 'copied-before'
  /** The keys' last rows were corrupt on the disk, and no other replica has them. */
  | 'damaged-records'
  /** The namespace has had transactions, and no cut covers enough of its stores. */
  | 'no-cut'
  /** The keys have changed since the latest cut, which is much older than the copies. */
  | 'cut-behind';

/** Why a restore of a namespace may be wrong. */
export interface RestoreRisk {
  readonly reason: RiskReason;
  /** The stores whose copies cause the risk. */
  readonly stores: Set<StoreId>;
  /** When the last of these stores was backed up, or 0 if `stores` is empty. */
  copiedAtMs: number;
  /** The time of an earlier cut that does not have this risk, if one is known. */
  cutAtMs?: number;
  /** Set if the restore omits the writes that cause the risk. It must then report the omission, but need not fail. */
  areWritesOmitted?: true;
  /** The number of affected keys, or 0 if the risk concerns the whole namespace. */
  keyCount: number;
  /** The first few affected keys. */
  readonly exampleKeys: string[];
}
