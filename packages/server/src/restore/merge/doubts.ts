import type { NamespaceId, StoreId } from '@meridian/core/base/ids';
import type { StoreCopy } from './store-copy.ts';

const EXAMPLES_MAX = 3;
/** Several losses can concern the same key. A doubt remembers this many keys to count them once. Further ones may count again. */
const REMEMBERED_MAX = 10_000;

export type DoubtReason =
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
export interface Doubt {
  readonly reason: DoubtReason;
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

/** The doubts about each namespace of a backup. */
export class Doubts {
  readonly #byNamespace = new Map<NamespaceId, Doubt[]>();
  readonly #counted = new Map<Doubt, Set<string>>();

  about(id: NamespaceId): readonly Doubt[] {
    return this.#byNamespace.get(id) ?? [];
  }

  add(id: NamespaceId, reason: DoubtReason, copies: readonly StoreCopy[] = [], key?: string): void {
    let doubt = this.about(id).find((one) => one.reason === reason);
    if (!doubt) {
      doubt = { reason, stores: new Set(), copiedAtMs: 0, keys: 0, examples: [] };
      this.#byNamespace.set(id, [...this.about(id), doubt]);
    }
    for (const { point } of copies) {
      doubt.stores.add(point.id);
      doubt.copiedAtMs = Math.max(doubt.copiedAtMs, point.atMs);
    }
    if (key !== undefined) this.#count(doubt, key);
  }

  #count(doubt: Doubt, key: string): void {
    const counted = this.#counted.get(doubt) ?? new Set();
    if (counted.has(key)) return;
    if (counted.size < REMEMBERED_MAX) this.#counted.set(doubt, counted.add(key));
    if (++doubt.keys <= EXAMPLES_MAX) doubt.examples.push(key);
  }

  noteCut(id: NamespaceId, reason: DoubtReason, atMs: number): void {
    for (const doubt of this.about(id)) if (doubt.reason === reason) doubt.cutAtMs = atMs;
  }

  has(id: NamespaceId, reason: DoubtReason): boolean {
    return this.about(id).some((doubt) => doubt.reason === reason);
  }

  leavesOut(id: NamespaceId, reason: DoubtReason): boolean {
    return this.about(id).some((doubt) => doubt.reason === reason && doubt.isLeftOut);
  }

  noteLeftOut(id: NamespaceId, reason: DoubtReason): void {
    for (const doubt of this.about(id)) if (doubt.reason === reason) doubt.isLeftOut = true;
  }

  /** With a `reason`, it takes only those doubts. */
  takeOver(other: Doubts, id: NamespaceId, reason?: DoubtReason): void {
    const taken = other.about(id).filter((doubt) => !reason || doubt.reason === reason);
    this.#byNamespace.set(id, [...this.about(id), ...taken]);
    for (const doubt of taken) this.#counted.set(doubt, other.#counted.get(doubt) ?? new Set());
  }
}
