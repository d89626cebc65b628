import type { StoreName } from '@meridian/core/base/ids';
import { type VectorEntries, vectorOf } from '@meridian/core/protocol/fields';
import { EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Store } from '../../../ports/store.ts';

const MISSED_DELETES_ENTRY = 'missed-deletes';

/** `upTo` is a version vector of the writes that this store had merged when it added the witnesses. */
type StoredState = readonly [witnesses: readonly StoreName[], upTo: VectorEntries];

/**
 * While this store is away, its peers may delete a key and garbage-collect the tombstone, so that this store keeps the
 * deleted value. Comparing with a peer reveals the delete: the peer has merged the value's write, but lacks the key.
 * A bootstrap ends with such a comparison with every peer, but does not wait for a peer that is down or cannot confirm
 * that its data is complete. This class records each such peer on disk as a *witness*: a store that may know of deletes
 * which this store has missed. Anti-entropy later makes up for the comparison, and removes the witness.
 */
export class MissedDeletes {
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  /** The stored state as text. Read it before a comparison, and pass it to `removeWitness` afterwards. */
  get state(): string | undefined {
    return this.#store.metadataEntry(MISSED_DELETES_ENTRY);
  }

  witnesses(): readonly StoreName[] {
    const [witnesses] = parseState(this.state);
    return witnesses;
  }

  /** The writes that count as deleted if `store` has merged them and lacks their key. None, unless it is a witness. */
  possiblyDeletedWrites(store: StoreName): VersionVector {
    const [witnesses, upTo] = parseState(this.state);
    return witnesses.includes(store) ? vectorOf(upTo) : EMPTY_VECTOR;
  }

  /** Adds witnesses. `claims` covers the writes that this store has merged so far, whose deletes it may have missed. */
  addWitnesses(stores: readonly StoreName[], claims: VersionVector): Promise<void> {
    return this.#change(([witnesses, upTo]) => [
      [...new Set([...witnesses, ...stores])],
      [...join(vectorOf(upTo), claims)],
    ]);
  }

  /**
   * Removes the witness `store` after a complete comparison with it. The witness stays if `upTo` has grown since
   * `stateBefore` was read, because the comparison may not have checked the added writes.
   */
  async removeWitness(store: StoreName, stateBefore: string | undefined): Promise<void> {
    const [witnessesBefore, upToBefore] = parseState(stateBefore);
    if (!witnessesBefore.includes(store)) return;
    await this.#change(([witnesses, upTo]) => [
      witnesses.filter((name) => name !== store || upTo.join() !== upToBefore.join()),
      upTo,
    ]);
  }

  #change(change: (stored: StoredState) => StoredState): Promise<void> {
    return this.#store.update([], (view) => {
      const [witnesses, upTo] = change(parseState(view.metadataEntry(MISSED_DELETES_ENTRY)));
      const text = witnesses.length === 0 ? '' : JSON.stringify([witnesses, upTo]);
      return { writes: [], metadataEntries: new Map([[MISSED_DELETES_ENTRY, text]]), result: undefined };
    });
  }
}

function parseState(entry: string | undefined): StoredState {
  return entry ? (JSON.parse(entry) as StoredState) : [[], []];
}
