import { NO_SEQUENCE } from '@meridian/core/base/ids';
import { quorumOf } from '@meridian/core/cluster/placement/by-distance';
import type { Store } from '../../../ports/store.ts';
import type { Peer } from '../../cluster/peer.ts';
import type { Peers } from '../../cluster/peers.ts';

/** Set by `meridian layout start-alone`. It is lost with the disk, so the next empty store waits again. */
const ALONE_NOTE = 'started-alone';

/**
 * The setting `emptyNodesWait`. An empty store that hears nobody cannot tell a new cluster from a network partition. So it serves nothing
 * until it has met a store with data, or a majority of the stores, which then founds the cluster.
 */
export class EmptyStart {
  readonly #store: Store;
  readonly #peers: Peers;
  #isOver: boolean;

  constructor(store: Store, peers: Peers, isOn: boolean) {
    this.#store = store;
    this.#peers = peers;
    this.#isOver = !isOn || store.sequence !== NO_SEQUENCE;
  }

  get isWaiting(): boolean {
    if (this.#isOver || this.#store.note(ALONE_NOTE)) return false;
    // Only a ping brings `versions`. It also makes this node fetch the definition of `default` before its first write.
    const isMet = (peer: Peer): boolean => peer.versions !== undefined && this.#peers.isLive(peer);
    const hasData = ({ isBootstrapped, sequence }: Peer): boolean => isBootstrapped || sequence !== NO_SEQUENCE;
    if ([...this.#peers.all()].some((peer) => isMet(peer) && hasData(peer))) return false;
    const others = this.#peers.otherStores();
    return 1 + others.filter(([, nodes]) => nodes.some(isMet)).length < quorumOf(1 + others.length);
  }

  /** Once the wait has ended, a lost connection does not bring it back. */
  onTick(): void {
    this.#isOver ||= !this.isWaiting || this.#store.sequence !== NO_SEQUENCE;
  }

  skip(): Promise<void> {
    return this.#store.setNote(ALONE_NOTE, 'yes');
  }
}
