import { type Sequence, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import type { Store } from '../../../ports/store.ts';
import type { NodeContext } from '../context.ts';

const ACCUSATIONS_ENTRY = 'accusations';

/**
 * This store's evidence that another store is incomplete: live keys that the other lacks, although it has merged their
 * writes. The same evidence arises if the keys were deleted, and this store got their old rows back.
 */
export interface Accusation {
  readonly accuser: StoreId;
  readonly accused: StoreId;
  /** A lower bound, because anti-entropy may not have found all keys yet. */
  readonly keys: number;
  /** The sequences of some of the rows. Their keys are not stored, or they would outlive `meridian erase`. */
  readonly samples: readonly Sequence[];
}

/**
 * The accusations against live stores. One ends when either store takes a new id. If its cause remains, the comparison
 * that follows renews it.
 */
export function openAccusations({ peers, store }: Pick<NodeContext, 'peers' | 'store'>): readonly Accusation[] {
  return parse(store.metadataEntry(ACCUSATIONS_ENTRY)).filter(({ accuser, accused }) => {
    const peer = peers.bestNodeOfStore(storeNameOf(accused));
    return accuser === store.id && peer?.storeId === accused && peers.isLive(peer);
  });
}

/** Replaces the accusation against the same store, unless that one is about the same ids, and has more keys. */
export function saveAccusation(store: Store, accusation: Accusation): Promise<void> {
  const { accuser, accused, keys } = accusation;
  return store.update([], (view) => {
    const saved = parse(view.metadataEntry(ACCUSATIONS_ENTRY)).filter((one) => one.accuser === accuser);
    if (saved.some((one) => one.accused === accused && one.keys > keys)) return { writes: [], result: undefined };
    const others = saved.filter((one) => storeNameOf(one.accused) !== storeNameOf(accused));
    const metadataEntries = new Map([[ACCUSATIONS_ENTRY, JSON.stringify([...others, accusation])]]);
    return { writes: [], metadataEntries, result: undefined };
  });
}

function parse(entry: string | undefined): readonly Accusation[] {
  return entry ? (JSON.parse(entry) as Accusation[]) : [];
}
