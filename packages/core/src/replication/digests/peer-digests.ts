import type { StoreName } from '../../base/ids.ts';
import type { Chunk } from './chunk-list.ts';

type Holders = readonly { readonly store: StoreName }[];

/**
 * Reads and adjusts the digests of one store's chunks: the ranges of adjacent keys that anti-entropy repair compares.
 * A chunk has one digest per peer: the sum of the digests of the rows whose keys both stores hold.
 * That takes eight bytes per peer, however many different lists of replicas the keys have.
 */
export class PeerDigests {
  readonly self: StoreName;
  /** Each peer's index in `Chunk.digests`. It is fixed, since a repair may use chunks from before a layout change. */
  readonly #slots = new Map<StoreName, number>();

  constructor(self: StoreName) {
    this.self = self;
  }

  /**
   * Adds the digest of rows whose replicas are `holders`. A negative digest subtracts them. Rows that have moved
   * away from this store count for no peer.
   */
  add(chunk: Chunk, holders: Holders, digest: bigint): void {
    if (!holders.some(({ store }) => store === this.self)) return;
    for (const { store } of holders) {
      if (store === this.self) continue;
      const slot = this.#slotOf(store);
      if (slot >= chunk.digests.length) {
        const grownDigests = new BigUint64Array(this.#slots.size);
        grownDigests.set(chunk.digests);
        chunk.digests = grownDigests;
      }
      // The array keeps the sum modulo 2^64.
      chunk.digests[slot] = (chunk.digests[slot] as bigint) + digest;
    }
  }

  /** The digest of the chunk's rows whose keys both this store and `peer` hold. */
  digestSharedWith(peer: StoreName, { digests }: Chunk): bigint {
    const slot = this.#slots.get(peer);
    return slot === undefined ? 0n : (digests[slot] ?? 0n);
  }

  /** The chunk's non-zero digests, each with the peers that have that digest. */
  peersByDigest(chunk: Chunk): ReadonlyMap<bigint, readonly StoreName[]> {
    const peers = Map.groupBy(this.#slots.keys(), (peer) => this.digestSharedWith(peer, chunk));
    peers.delete(0n);
    return peers;
  }

  #slotOf(peer: StoreName): number {
    const slot = this.#slots.get(peer) ?? this.#slots.size;
    if (slot === this.#slots.size) this.#slots.set(peer, slot);
    return slot;
  }
}
