import {
  applyClaimUpdate,
  type ClaimUpdate,
  type ReceivedClaims,
  SentClaims,
} from '@meridian/core/protocol/claim-updates';
import { vectorOrReuse } from '@meridian/core/protocol/fields';
import type { Message } from '@meridian/core/protocol/messages';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Peer } from '../cluster/peer.ts';

/**
 * Exchanges claims (watermarks of how far a store has merged each other store's writes) with the peers, in pings.
 * Once a peer has confirmed an update, it is sent only the claims that have changed since.
 */
export class ClaimExchange {
  readonly #sent = new SentClaims();
  /** For each peer, the number of the latest update of this store's claims that the peer has confirmed. Updates are sent in pings. */
  readonly #confirmed = new WeakMap<Peer, number>();
  readonly #received = new WeakMap<Peer, ReceivedClaims>();

  /** Takes a snapshot of this store's current claims. Call it before `updateFor`, which builds the update for a ping from it. */
  snapshot(claims: VersionVector): void {
    this.#sent.recordClaims(claims);
  }

  updateFor(peer: Peer): ClaimUpdate {
    return this.#sent.updateSince(this.#confirmed.get(peer) ?? 0);
  }

  /**
   * Discards the update state in both directions when a peer reconnects. The peer may have restarted: it has then lost the
   * earlier updates and numbers its own from 1 again, so its deltas could wrongly appear to match the claims of its previous
   * process.
   */
  onUp(peer: Peer): void {
    this.#confirmed.delete(peer);
    this.#received.delete(peer);
  }

  /**
   * Returns all claims of the peer's store, as of this ping. A ping may carry only the claims that changed since an earlier ping. If this
   * node lacks that earlier state, the result is `undefined`, and the ping must be ignored.
   */
  onPing(
    peer: Peer,
    { claims, claimUpdate }: Pick<Message<'ping'>, 'claims' | 'claimUpdate'>,
  ): VersionVector | undefined {
    if (!claimUpdate) return vectorOrReuse(peer.claims, claims);
    const { number, since, changes } = claimUpdate;
    const received = applyClaimUpdate(this.#received.get(peer), { number, since, all: claims, changes });
    if (received) this.#received.set(peer, received);
    return received?.claims;
  }

  /** The number of the peer's latest update that this node has applied, which a pong confirms. */
  lastApplied(peer: Peer): number {
    return this.#received.get(peer)?.number ?? 0;
  }

  onPong(peer: Peer, { confirmedClaims }: Pick<Message<'pong'>, 'confirmedClaims'>): void {
    if (confirmedClaims !== undefined) this.#confirmed.set(peer, confirmedClaims);
  }
}
