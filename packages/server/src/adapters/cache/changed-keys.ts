import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { hashOfKey } from '@meridian/core/base/key-map';
import type { CacheEntry } from '../../ports/cache.ts';

/**
 * 2^18 slots, 2 MiB. A change to one key also invalidates the entries of the other keys in its slot, which
 * costs a store read. At 2,000 writes per second, this happens to a key every two minutes.
 */
const SLOT_BITS = 18;
/** A removal has no sequence of its own, so it is placed half-way between the sequence before it and the next. */
const REMOVAL_OFFSET = 0.5;

/**
 * Tracks the sequence of each key's last change, to detect stale cache entries even if the cache missed an
 * update. The size is fixed: for all keys that share a slot, only the latest change is kept.
 */
export class ChangedKeys {
  readonly #changedAt = new Float64Array(2 ** SLOT_BITS);
  #completeFrom: Sequence;

  /** Changes up to `completeFrom` are unknown, so any key may have been changed until then. */
  constructor(completeFrom: Sequence) {
    this.#completeFrom = completeFrom;
  }

  /** Declares that all changes above this sequence have been recorded. */
  markCompleteFrom(sequence: Sequence): void {
    this.#completeFrom = sequence;
  }

  recordChange(key: RecordKey, sequence: Sequence): void {
    this.#recordAt(key, sequence);
  }

  /** `sequence` is the store's sequence at the time of the removal. */
  recordRemoval(key: RecordKey, sequence: Sequence): void {
    this.#recordAt(key, sequence + REMOVAL_OFFSET);
  }

  #recordAt(key: RecordKey, at: number): void {
    const slot = slotOf(key);
    if (at > (this.#changedAt[slot] as number)) this.#changedAt[slot] = at;
  }

  /**
   * Whether the entry is the last change of its key, or was read after it. An entry without a record says that the key
   * is absent, so it also stays current across a removal that directly follows its sequence.
   */
  isCurrent(store: StoreId, key: RecordKey, { record, sequence, claims }: CacheEntry): boolean {
    const readAtSequence = Math.max(sequence, claims.get(store) ?? 0);
    if (readAtSequence < this.#completeFrom) return false;
    return (record ? readAtSequence : readAtSequence + REMOVAL_OFFSET) >= (this.#changedAt[slotOf(key)] as number);
  }
}

function slotOf(key: RecordKey): number {
  return hashOfKey(key, 0) & (2 ** SLOT_BITS - 1);
}
