import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { EMPTY_VECTOR, sequenceIn, type VersionVector } from '@meridian/core/record/causality/version-vector';

interface Retirement {
  readonly ids: ReadonlySet<StoreId>;
  /** What the other stores had of each key. */
  readonly held: Map<RecordKey, VersionVector>;
}

/** Sessions give up the writes that only a retired store had. They must still see each write of it that had reached any other store. */
export class RetiredWrites {
  readonly #retirements: Retirement[] = [];

  add(ids: readonly StoreId[], held: Map<RecordKey, VersionVector>): void {
    // An id that was retired before keeps what survived then.
    const isNew = (id: StoreId) => !this.#retirements.some((earlier) => earlier.ids.has(id));
    this.#retirements.push({ ids: new Set(ids.filter(isNew)), held });
  }

  /** Takes back the latest retirement, which the cluster has rejected. */
  withdraw(): void {
    this.#retirements.pop();
  }

  /** The lost disk may have been the only one with a write of a retired store. */
  onWipe(heldByOthers: (key: RecordKey) => VersionVector): void {
    for (const { held } of this.#retirements)
      for (const [key, vector] of held) {
        const left = heldByOthers(key);
        held.set(key, new Map([...vector].map(([id, sequence]) => [id, lower(sequence, sequenceIn(left, id))])));
      }
  }

  /** Lowers the entries of retired stores in what a session has seen of a key. */
  survivingOf(key: RecordKey, seen: VersionVector): VersionVector {
    const surviving = new Map<StoreId, Sequence>();
    for (const [id, sequence] of seen) {
      const retirement = this.#retirements.find(({ ids }) => ids.has(id));
      const upTo = retirement ? lower(sequence, sequenceIn(retirement.held.get(key) ?? EMPTY_VECTOR, id)) : sequence;
      if (upTo > 0) surviving.set(id, upTo);
    }
    return surviving;
  }
}

const lower = (one: Sequence, other: Sequence): Sequence => (one < other ? one : other);
