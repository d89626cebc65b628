import { NO_SEQUENCE } from '@meridian/core/base/ids';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import type { Store } from '../../../ports/store.ts';
import type { Peer } from '../../cluster/peer.ts';
import type { Peers } from '../../cluster/peers.ts';
import type { Bootstrap } from './bootstrap.ts';

/** Set by `meridian layout start-alone`. It is lost with the disk, so the next empty store waits again. */
const ALONE_ENTRY = 'started-alone';
/** Set once an empty store has contacted a peer with data, so that after a restart without peers it still knows that the data exists. */
const COPYING_ENTRY = 'copying-data';

/**
 * Tracks whether a store that started empty may serve yet. If it reaches no peer, it cannot distinguish a new
 * cluster from a network partition. So if the setting `emptyNodesWait` is on, it serves nothing until it has
 * contacted a store with data, or a majority of the stores, which then form a new cluster.
 */
export class EmptyStart {
  readonly #store: Store;
  readonly #peers: Peers;
  readonly #bootstrap: Pick<Bootstrap, 'isNeverBootstrapped'>;
  /** Whether the wait has ended for good, or was never needed. */
  #isWaitOver: boolean;
  #hasStartedSavingEntry = false;

  constructor(store: Store, peers: Peers, bootstrap: Pick<Bootstrap, 'isNeverBootstrapped'>, isWaitEnabled: boolean) {
    this.#store = store;
    this.#peers = peers;
    this.#bootstrap = bootstrap;
    this.#isWaitOver = !isWaitEnabled || store.sequence !== NO_SEQUENCE;
  }

  get isWaiting(): boolean {
    if (this.#isWaitOver || this.#store.metadataEntry(ALONE_ENTRY)) return false;
    // A peer is contacted once its first ping has arrived. Until then, `peer.versions` is unset. That ping also makes
    // this node fetch the definition of the namespace `default`, which it needs before its first write.
    const isContacted = (peer: Peer): boolean => peer.versions !== undefined && this.#peers.isLive(peer);
    const hasData = ({ isBootstrapped, sequence }: Peer): boolean => isBootstrapped || sequence !== NO_SEQUENCE;
    if ([...this.#peers.all()].some((peer) => isContacted(peer) && hasData(peer))) return false;
    const others = this.#peers.otherStores();
    return 1 + others.filter(([, nodes]) => nodes.some(isContacted)).length < majoritySize(1 + others.length);
  }

  /** Whether the cluster has data that this store has yet to copy. The first stores of a new cluster have no data to wait for. */
  get isCopyingData(): boolean {
    if (!this.#bootstrap.isNeverBootstrapped) return false;
    // A peer with records proves that the cluster has data, if its bootstrap is complete or has kept its earlier data.
    // A ping reports `lacksFormerData` during a bootstrap onto an empty disk, or after corruption.
    const hadData = (peer: Peer): boolean =>
      peer.sequence !== NO_SEQUENCE && (peer.isBootstrapped || (peer.versions !== undefined && !peer.lacksFormerData));
    return Boolean(this.#store.metadataEntry(COPYING_ENTRY)) || [...this.#peers.all()].some(hadData);
  }

  /** Makes the end of the wait final, so that a lost connection does not restart it. Also saves `COPYING_ENTRY`. */
  onTick(): void {
    this.#isWaitOver ||= !this.isWaiting || this.#store.sequence !== NO_SEQUENCE;
    if (this.#hasStartedSavingEntry || !this.isCopyingData) return;
    this.#hasStartedSavingEntry = true;
    // A failing disk is reported elsewhere, and the next tick retries.
    this.#store.setMetadataEntry(COPYING_ENTRY, 'yes').catch(() => {
      this.#hasStartedSavingEntry = false;
    });
  }

  /** Ends the wait at an operator's request. */
  skipWait(): Promise<void> {
    return this.#store.setMetadataEntry(ALONE_ENTRY, 'yes');
  }
}
