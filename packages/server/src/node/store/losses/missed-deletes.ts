import type { StoreName } from '@meridian/core/base/ids';
import type { VectorEntries } from '@meridian/core/protocol/message-fields';
import { vectorEntries, vectorOf } from '@meridian/core/protocol/vector-entries';
import { EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Store } from '../../../ports/store.ts';

const NOTE = 'missed-deletes';

type Noted = readonly [witnesses: readonly StoreName[], upTo: VectorEntries];

/**
 * Records that this store counts in quorums, but may still hold values whose tombstones it never saw. That happens if a bootstrap has ended
 * while a peer could not vouch for its data.
 *
 * Such a peer is a *witness* until the next comparison with it: if it lacks one of the old values, that value was deleted.
 */
export class MissedDeletes {
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Changes with each `add` and `settle`. */
  get state(): string | undefined {
    return this.#store.note(NOTE);
  }

  witnesses(): readonly StoreName[] {
    const [witnesses] = notedIn(this.state);
    return witnesses;
  }

  /** The writes that count as deleted if `store` has merged them and lacks their key. */
  upTo(store: StoreName): VersionVector {
    const [witnesses, upTo] = notedIn(this.state);
    return witnesses.includes(store) ? vectorOf(upTo) : EMPTY_VECTOR;
  }

  add(stores: readonly StoreName[], claims: VersionVector): Promise<void> {
    return this.#change(([witnesses, upTo]) => [
      [...new Set([...witnesses, ...stores])],
      vectorEntries(join(vectorOf(upTo), claims)),
    ]);
  }

  /** Call it after a complete comparison with `store`, with the `state` from before that comparison. */
  async settle(store: StoreName, before: string | undefined): Promise<void> {
    const [witnessesBefore, upToBefore] = notedIn(before);
    if (!witnessesBefore.includes(store)) return;
    await this.#change(([witnesses, upTo]) => [
      witnesses.filter((name) => name !== store || upTo.join() !== upToBefore.join()),
      upTo,
    ]);
  }

  #change(change: (noted: Noted) => Noted): Promise<void> {
    return this.#store.update([], (view) => {
      const [witnesses, upTo] = change(notedIn(view.note(NOTE)));
      const text = witnesses.length === 0 ? '' : JSON.stringify([witnesses, upTo]);
      return { writes: [], notes: new Map([[NOTE, text]]), result: undefined };
    });
  }
}

function notedIn(note: string | undefined): Noted {
  return note ? (JSON.parse(note) as Noted) : [[], []];
}
