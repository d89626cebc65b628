import type { StoreName } from '@meridian/core/base/ids';
import type { VectorEntries } from '@meridian/core/protocol/message-fields';
import { vectorEntries, vectorOf } from '@meridian/core/protocol/vector-entries';
import { EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Store } from '../../../ports/store.ts';

const MISSED_DELETES_ENTRY = 'missed-deletes';

type StoredState = readonly [witnesses: readonly StoreName[], upTo: VectorEntries];

/**
 * Records that this store counts towards quorums, but may still hold values whose tombstones it never saw.
 * The last step of a bootstrap asks the peers which values they have deleted and garbage-collected. This state remains
 * if the bootstrap finished without a reliable response from some peer.
 * Such a peer is a *witness* until the next anti-entropy comparison with it: if the peer lacks one of
 * the old values, that value was deleted.
 */
export class MissedDeletes {
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Changes with each `add` and `settle`. */
  get state(): string | undefined {
    return this.#store.metadataEntry(MISSED_DELETES_ENTRY);
  }

  witnesses(): readonly StoreName[] {
    const [witnesses] = parseState(this.state);
    return witnesses;
  }

  /** The writes that count as deleted if `store` has merged them and lacks their key. */
  upTo(store: StoreName): VersionVector {
    const [witnesses, upTo] = parseState(this.state);
    return witnesses.includes(store) ? vectorOf(upTo) : EMPTY_VECTOR;
  }

  /** Adds witnesses. `claims` covers the writes whose values may have been deleted. */
  add(stores: readonly StoreName[], claims: VersionVector): Promise<void> {
    return this.#change(([witnesses, upTo]) => [
      [...new Set([...witnesses, ...stores])],
      vectorEntries(join(vectorOf(upTo), claims)),
    ]);
  }

  /**
   * Removes the witness `store` after a complete comparison with it. `before` is the `state` from before that
   * comparison. If more writes were added since, the comparison did not cover them, and the witness stays.
   */
  async settle(store: StoreName, before: string | undefined): Promise<void> {
    const [witnessesBefore, upToBefore] = parseState(before);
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
      return { writes: [], notes: new Map([[MISSED_DELETES_ENTRY, text]]), result: undefined };
    });
  }
}

function parseState(entry: string | undefined): StoredState {
  return entry ? (JSON.parse(entry) as StoredState) : [[], []];
}
