import { LEASES_SINCE } from '@meridian/core/wire/protocol';
import type { NodeContext } from '../../context.ts';
import type { KnownStores } from '../known-stores.ts';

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

  /** `undefined` while this store neither grants nor holds leases. Nodes of a shared store would not know what the others have granted. */
  fingerprint(): string | undefined {
    const { store, catalog, localStore, peers, upgrade, hashes } = this.#context;
    if (this.#suspensions > 0 || store.shared || catalog.layout.isChanging || !localStore.isSurelyFilled())
      return undefined;
    // Proposers of earlier releases would not wait for readers. A restored namespace can have the setting before.
    if (!upgrade.isOn(LEASES_SINCE)) return undefined;
    const others = [...peers.otherStores()].map(([name]) => this.#stores.idOf(name) ?? name);
    const ids = [store.id, ...others].sort((one, other) => (one < other ? -1 : 1));
    return hashes.text(`${catalog.layout.epoch} ${ids.join(' ')}`).toString(36);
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
