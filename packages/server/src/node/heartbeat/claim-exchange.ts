import {
  applyClaimUpdate,
  type ClaimUpdate,
  type ReceivedClaims,
  SentClaims,
} from '@meridian/core/protocol/claim-updates';
import {
  announcedClaims,
  confirmedClaims,
  EXTRA,
  type Extras,
  readExtraField,
} from '@meridian/core/protocol/extra-fields';
import { PING_FIELD, type Ping, type Pong } from '@meridian/core/protocol/messages';
import { vectorFromWireOrReuse } from '@meridian/core/protocol/vector-entries';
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
  onPing(peer: Peer, ping: Ping): VersionVector | undefined {
    const update = readExtraField(ping, EXTRA.claims, announcedClaims);
    if (!update) return vectorFromWireOrReuse(peer.claims, ping[PING_FIELD.claims]);
    // `changes` lists the claims that differ from those of the earlier update numbered `since`.
    const [updateNumber, since, changes] = update;
    const received = applyClaimUpdate(this.#received.get(peer), {
      number: updateNumber,
      since,
      all: ping[PING_FIELD.claims],
      changes,
    });
    if (received) this.#received.set(peer, received);
    return received?.claims;
  }

  /** Builds the field of a pong that acknowledges the peer's claims. It holds the number of the latest update that this node applied. */
  buildConfirmation(peer: Peer): Extras {
    return [[EXTRA.claims, this.#received.get(peer)?.number ?? 0]];
  }

  onPong(peer: Peer, pong: Pong): void {
    const updateNumber = readExtraField(pong, EXTRA.claims, confirmedClaims);
    if (updateNumber !== undefined) this.#confirmed.set(peer, updateNumber);
  }
}
