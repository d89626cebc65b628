import type { StoreName } from '@meridian/core/base/ids';
import type { WireVector } from '@meridian/core/protocol/message-fields';
import { vectorFromWire, vectorToWire } from '@meridian/core/protocol/vector-entries';
import { EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Store } from '../../../ports/store.ts';

const MISSED_DELETES_ENTRY = 'missed-deletes';

/** `upTo` covers the writes whose values may have been deleted: for each store id, the highest sequence. */
type StoredState = readonly [witnesses: readonly StoreName[], upTo: WireVector];

/**
 * While a store is away, its peers may delete a key and garbage-collect the tombstone. The store then still holds the
 * value. So the last step of a bootstrap asks the peers which values they have deleted.
 * If the bootstrap finishes without a reliable response from some peer, this class records that peer as a *witness*.
 * The store then counts towards quorums, but may still hold deleted values. The next anti-entropy comparison with the
 * witness finds them: if the witness has merged the write of an old value but lacks its key, the value was deleted.
 */
export class MissedDeletes {
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Changes with each `addWitnesses` and `removeWitness`. */
  get state(): string | undefined {
    return this.#store.metadataEntry(MISSED_DELETES_ENTRY);
  }

  witnesses(): readonly StoreName[] {
    const [witnesses] = parseState(this.state);
    return witnesses;
  }

  /** The writes that count as deleted if `store` has merged them and lacks their key. */
  possiblyDeletedWrites(store: StoreName): VersionVector {
    const [witnesses, upTo] = parseState(this.state);
    return witnesses.includes(store) ? vectorFromWire(upTo) : EMPTY_VECTOR;
  }

  /** Adds witnesses. `claims` covers the writes whose values may have been deleted. */
  addWitnesses(stores: readonly StoreName[], claims: VersionVector): Promise<void> {
    return this.#change(([witnesses, upTo]) => [
      [...new Set([...witnesses, ...stores])],
      vectorToWire(join(vectorFromWire(upTo), claims)),
    ]);
  }

  /**
   * Removes the witness `store` after a complete comparison with it. `stateBefore` is the `state` before that
   * comparison. If more writes were added since, the comparison did not cover them, and the witness stays.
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
