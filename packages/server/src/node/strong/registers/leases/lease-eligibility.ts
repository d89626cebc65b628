import type { NodeName } from '@meridian/core/base/ids';
import type { Peer } from '../../../cluster/peer.ts';
import type { NodeContext } from '../../../store/context.ts';
import { readLayoutEpoch } from '../../../store/metadata/layout-metadata.ts';
import type { KnownStores } from '../known-stores.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'hashes' | 'peers' | 'status' | 'store'>;

/**
 * The name of the metadata entry in which a shared store lists the leases that it has granted (`SharedGrants`). The entry exists from the
 * first time that the store grants or requests a lease.
 */
export const SHARED_LEASES_ENTRY = 'shared-leases';

/**
 * Decides whether one store may grant a read lease to another (the *reader*), which then serves strong reads locally.
 * Both must know the same layout, and the same id (that is, the same disk) for every store. Only then is the majority
 * that grants leases sure to overlap every majority that can choose a value.
 */
export class LeaseEligibility {
  readonly #context: Dependencies;
  readonly #stores: KnownStores;
  #suspensions = 0;

  constructor(context: Dependencies, stores: KnownStores) {
    this.#context = context;
    this.#stores = stores;
  }

  /**
   * A hash of the layout's epoch (its version number) and of all store ids. A read lease is granted only if both stores compute the
   * same hash. Returns `undefined` while this store may neither grant nor hold leases.
   */
  fingerprint(): string | undefined {
    const { store, catalog, status, peers, hashes } = this.#context;
    if (this.#suspensions > 0 || catalog.layout.isChanging || !status.mayVote) return undefined;
    // Another process of this shared store may already have recorded a later layout or a newer store id than this one knows.
    if (store.shared && (readLayoutEpoch(store) > catalog.layout.epoch || !this.#stores.areIdsCurrent))
      return undefined;
    const otherIds = peers.otherStores().map(([name]) => this.#stores.idOf(name) ?? name);
    const ids = [store.id, ...otherIds].sort((one, other) => (one < other ? -1 : 1));
    return hashes.text(`${catalog.layout.epoch} ${ids.join(' ')}`).toString(36);
  }

  /** Whether this store may grant read leases to a node. `fingerprint` is that node's hash of the layout and the store ids. */
  mayGrant(node: NodeName, fingerprint: string): boolean {
    const { peers } = this.#context;
    const reader = peers.get(node);
    if (fingerprint !== this.fingerprint() || !reader || peers.isRetired(reader)) return false;
    // Deny the lease if the reader is slower than this node (a higher grade), because every write would wait for it.
    if (peers.gradeOf(reader) > peers.ownHealth.grade) return false;
    // Also deny the lease if a live peer has a broken or slow link to the reader. Each write from that
    // peer would wait, at worst until the lease expires.
    const hasBadLinkToReader = ({ layout, slowLinks }: Peer) =>
      layout?.unreachable.includes(reader.storeName) || slowLinks.includes(node);
    return ![...peers.all()].some((peer) => peers.isLive(peer) && hasBadLinkToReader(peer));
  }

  /** Runs `work`, and meanwhile keeps this store from granting or requesting leases. */
  async suspendLeasesDuring(work: () => Promise<void>): Promise<void> {
    this.#suspensions += 1;
    try {
      await work();
    } finally {
      this.#suspensions -= 1;
    }
  }
}
