import type { StoreId } from '@meridian/core/base/ids';

export type RiskReason =
  /** Only older copies have the keys. The later ones may have deleted them, or never got them. */
  | 'older-copy'
  /** Only the copy of a lost disk has the keys. They may have been deleted since. */
  | 'lost-disk'
  | 'lost-disk-damaged'
  /** Only the last copies of replaced disks have writes of these eventual keys. They were never replicated. */
  | 'replaced-disk'
  /** Only lost disks have the last writes of these strong keys, and other keys were written without knowing of them. */
  | 'written-since-loss'
  /** Only lost disks show the last writes of these keys before a loss, and the keys were written again since. */
  | 'overwritten-since-loss'
  /** The keys have changed between the last cut and a loss, which may have taken the other keys of those transactions. */
  | 'lost-since-cut'
  /** The namespace has had transactions, and no cut from before a loss has enough of its stores. The keys are those of the lost writes. */
  | 'no-cut-before-loss'
  /** The disks of these stores were put back from older copies, and too few stores were copied since to tell what the cluster went on with. */
  | 'disks-put-back'
  /** These stores were last copied before the namespace was restored or created, and the others do not have every key. */
  | 'copied-before'
  /** The last rows of the keys were damaged on the disk, and no other replica has them. */
  | 'damaged-records'
  /** The namespace has had transactions, and no cut has enough of its stores. */
  | 'no-cut'
  /** The keys have changed since the latest cut, which is much older than the copies. */
  | 'cut-behind';

/** Why a restore of a namespace may be wrong. */
export interface RestoreRisk {
  readonly reason: RiskReason;
  readonly stores: Set<StoreId>;
  /** When the last of these stores was copied. */
  copiedAtMs: number;
  /** The time of the cut that does not have this doubt. */
  cutAtMs?: number;
  /** Whether the restore does without the writes in question. It then has to say so, and need not fail. */
  isLeftOut?: true;
  /** 0 if it concerns the whole namespace. */
  keys: number;
  readonly examples: string[];
}
