// A value is stored with its writer's session token, so that its readers go on to see what the writer had seen. The
// token has an entry per store, which makes values large in a cluster of many stores.
//
// A write is *settled* once it is on the disk of every store that should have it, and no cache can return anything
// older. The stored token replaces the entries of all settled writes with one *marker*, `SETTLED`. A replica serves a
// session that has the marker only if the replica is bootstrapped, and other stores have confirmed since its node
// started that its disk was not rolled back. See docs/internals/replication.md.

import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { EMPTY_VECTOR, join, sequenceIn, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { type SessionToken, withoutSettled } from '@meridian/core/replication/quorums/session';
import type { Peer } from '../cluster/peer.ts';
import { PING_MS } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'catalog' | 'clock' | 'peers' | 'store'>;

/**
 * The cache of a shared store (one database used by several nodes) can return a replaced record for two seconds
 * (`COMMIT_LAG_MS_MAX` in `adapters/cache/cached-store.ts`). This is that time plus a margin.
 */
const CACHED_MS = 3_000;

/** The writes (`claims`) that were on every disk at the time `atMs`. */
interface Sample {
  readonly atMs: number;
  readonly claims: VersionVector;
}

const NO_SAMPLE: Sample = { atMs: Number.NEGATIVE_INFINITY, claims: EMPTY_VECTOR };

/** Tracks which writes are settled, from the progress that peers report in their pings. */
export class SettledWrites {
  readonly #context: Dependencies;
  readonly #deliveredTo: () => Sequence;
  #settled = EMPTY_VECTOR;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  /** Becomes `#settled` once the caches have caught up with it. */
  #pendingSample = NO_SAMPLE;

  /** `deliveredTo` returns the sequence up to which all other stores have acknowledged this store's writes. */
  constructor(context: Dependencies, deliveredTo: () => Sequence) {
    this.#context = context;
    this.#deliveredTo = deliveredTo;
  }

  /**
   * The token to store with a value: the writer's session token, with the marker in place of its settled writes.
   * The marker has a cost. A node that restarts while it is cut off from the other stores cannot get its disk
   * confirmed, and so cannot serve sessions that have the marker. So the token is stored whole if each region has one
   * store, which keeps tokens short anyway.
   */
  sessionToStore(session: SessionToken): SessionToken {
    const { catalog, clock } = this.#context;
    if (session.size === 0 || !catalog.hasRegionOfSeveralStores) return session;
    const nowMs = clock.monotonicMs();
    // Peers report their progress in pings, so refreshing more often would gain little.
    if (nowMs - this.#checkedAtMs >= PING_MS) this.#refresh(nowMs);
    return withoutSettled(session, this.#settled);
  }

  #refresh(nowMs: number): void {
    const { peers, store } = this.#context;
    this.#checkedAtMs = nowMs;
    const mayBeCached = store.shared !== undefined || [...peers.all()].some(({ isStoreShared }) => isStoreShared);
    if (!mayBeCached) this.#settled = this.#writesOnAllDisks();
    else if (nowMs - this.#pendingSample.atMs >= CACHED_MS) {
      this.#settled = this.#pendingSample.claims;
      this.#pendingSample = { atMs: nowMs, claims: this.#writesOnAllDisks() };
    }
  }

  /**
   * The writes that are on every disk. For each writing store, this takes the higher of two sequences:
   * - `deliveredTo`, which the writing store itself reports: how far all other stores have acknowledged its writes.
   * - The lowest claim about the writing store. It lags behind, but is available even if that store is down or
   *   replaced.
   */
  #writesOnAllDisks(): VersionVector {
    const { peers, store } = this.#context;
    const reported = [...peers.all()].flatMap(({ storeId, deliveredTo }) =>
      storeId ? [[storeId, deliveredTo] as const] : [],
    );
    return join(this.#lowestClaims(), new Map([...reported, [store.id, this.#deliveredTo()]]));
  }

  /**
   * For each writing store, the lowest claim that any store has about it. A store that is down counts with the claims
   * that it last reported. So does a retired store, because it may still serve reads.
   */
  #lowestClaims(): VersionVector {
    const { appliedSequences, peers } = this.#context;
    const lowestClaims = new Map(appliedSequences.claimsIncludingOwn());
    for (const [, nodes] of peers.otherStores()) {
      for (const [id, sequence] of lowestClaims) {
        const claim = highestReportedClaim(nodes, id);
        if (claim < sequence) lowestClaims.set(id, claim);
      }
    }
    return lowestClaims;
  }
}

/** The highest claim about `id` among the `nodes` of one store. A store's claim about itself is its latest sequence. */
function highestReportedClaim(nodes: readonly Peer[], id: StoreId): Sequence {
  let highest = 0;
  for (const { storeId, sequence, claims } of nodes)
    highest = Math.max(highest, storeId === id ? sequence : sequenceIn(claims, id));
  return highest as Sequence;
}
