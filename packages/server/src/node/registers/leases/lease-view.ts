import type { NodeName } from '@meridian/core/ids';
import { LEASES_SINCE } from '@meridian/core/wire/protocol';
import type { NodeContext } from '../../context.ts';
import { notedEpoch } from '../../store/layout-notes.ts';
import type { KnownStores } from '../known-stores.ts';

/** What a shared store has granted (`SharedGrants`). It is there from when the store first grants or asks for a lease. */
export const SHARED_LEASES_NOTE = 'shared-leases';

/**
 * Leases exist only between stores that know the same layout, and the same disks under all names. A majority of grantors then has a store in
 * common with each majority that decides.
 */
export class LeaseView {
  readonly #context: NodeContext;
  readonly #stores: KnownStores;
  #suspensions = 0;

  constructor(context: NodeContext, stores: KnownStores) {
    this.#context = context;
    this.#stores = stores;
  }

  /** `undefined` while this store neither grants nor holds leases. */
  fingerprint(): string | undefined {
    const { store, catalog, localStore, peers, upgrade, hashes } = this.#context;
    if (this.#suspensions > 0 || catalog.layout.isChanging || !localStore.isSurelyFilled()) return undefined;
    // Another process of the store may be ahead of this one.
    if (store.shared && (notedEpoch(store) > catalog.layout.epoch || !this.#stores.areAsNoted)) return undefined;
    // Proposers of earlier releases would not wait for readers. A restored namespace can have the setting before.
    if (!upgrade.isOn(LEASES_SINCE)) return undefined;
    const others = [...peers.otherStores()].map(([name]) => this.#stores.idOf(name) ?? name);
    const ids = [store.id, ...others].sort((one, other) => (one < other ? -1 : 1));
    return hashes.text(`${catalog.layout.epoch} ${ids.join(' ')}`).toString(36);
  }

  /** Whether this store may grant leases to a node that has sent this fingerprint. */
  mayGrant(node: NodeName, fingerprint: string): boolean {
    const { peers } = this.#context;
    const reader = peers.get(node);
    if (fingerprint !== this.fingerprint() || !reader || peers.isRetired(reader)) return false;
    // If one link is broken, each write over it would have to wait until the lease has run out.
    return ![...peers.all()].some((peer) => peers.isLive(peer) && peer.layout?.unreachable.includes(reader.storeName));
  }

  /** There is no fingerprint until `work` has ended. */
  async suspendedFor(work: () => Promise<void>): Promise<void> {
    this.#suspensions += 1;
    try {
      await work();
    } finally {
      this.#suspensions -= 1;
    }
  }
}
