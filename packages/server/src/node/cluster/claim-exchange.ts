import type { VersionVector } from '@meridian/core/causality/version-vector';
import { afterUpdate, type ClaimUpdate, type HeardClaims, ToldClaims } from '@meridian/core/replication/claim-updates';
import { confirmedClaims, EXTRA, type Extras, extraOf, toldClaims } from '@meridian/core/wire/extra-fields';
import type { Ping, Pong } from '@meridian/core/wire/messages';
import { vectorSince } from '@meridian/core/wire/vector-entries';
import type { Peer } from './peer.ts';

/**
 * Tells each peer in pings what this store has merged, and learns the same from it. A peer that has confirmed some of it gets only what has
 * changed. Nodes of the previous release confirm nothing, so they get all claims each time.
 */
export class ClaimExchange {
  readonly #told = new ToldClaims();
  /** The number of the update that the peer has confirmed last. */
  readonly #confirmed = new WeakMap<Peer, number>();
  readonly #heard = new WeakMap<Peer, HeardClaims>();

  /** Call this with the present claims of this store before `updateFor`. */
  take(claims: VersionVector): void {
    this.#told.take(claims);
  }

  updateFor(peer: Peer): ClaimUpdate {
    return this.#told.updateSince(this.#confirmed.get(peer) ?? 0);
  }

  /** There is a new connection, perhaps to a new process that has heard nothing yet. */
  onUp(peer: Peer): void {
    this.#confirmed.delete(peer);
  }

  /** The claims of the peer's store. `undefined` if the ping must be ignored: see `afterUpdate`. */
  onPing(peer: Peer, ping: Ping): VersionVector | undefined {
    const told = extraOf(ping, EXTRA.claims, toldClaims);
    if (!told) return vectorSince(peer.applied, ping[5]);
    const [number, since, changes] = told;
    const heard = afterUpdate(this.#heard.get(peer), { number, since, all: ping[5], changes });
    if (heard) this.#heard.set(peer, heard);
    return heard?.claims;
  }

  /** What the answer to a ping confirms. */
  confirmation(peer: Peer): Extras {
    return [[EXTRA.claims, this.#heard.get(peer)?.number ?? 0]];
  }

  onPong(peer: Peer, pong: Pong): void {
    const number = extraOf(pong, EXTRA.claims, confirmedClaims);
    if (number !== undefined) this.#confirmed.set(peer, number);
  }
}
