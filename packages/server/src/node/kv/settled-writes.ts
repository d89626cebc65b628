import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { SETTLED_SESSIONS_SINCE } from '@meridian/core/protocol/protocol';
import { EMPTY_VECTOR, join, sequenceIn, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { type SessionToken, withoutSettled } from '@meridian/core/replication/quorums/session';
import type { Peer } from '../cluster/peer.ts';
import { PING_MS } from '../runtime/limits.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'catalog' | 'clock' | 'peers' | 'store' | 'upgrade'>;

/**
 * The cache of a shared store (one database used by several nodes) can return a replaced record for two seconds
 * (`COMMIT_LAG_MS_MAX` in `adapters/cache/cached-store.ts`). This is that time plus a margin.
 */
const CACHED_MS = 3_000;

/** The writes that were on every disk at one moment. */
interface Sample {
  readonly atMs: number;
  readonly claims: VersionVector;
}

const NO_SAMPLE: Sample = { atMs: Number.NEGATIVE_INFINITY, claims: EMPTY_VECTOR };

/**
 * Tracks which writes are *settled*: they are on the disk of every store that should have them, and no cache can return anything
 * older. A value is stored with its writer's session token, so that its readers go on to see what the writer had seen.
 * Every reader sees a settled write anyway, so the stored token can omit it.
 */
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
   * The part of a writer's session token that must be stored with its value: the writes that are not settled yet.
   * One marker replaces the settled writes. A node that restarts cannot vouch for that marker until a peer has
   * confirmed that its disk was not rolled back, which a network partition prevents. So the whole token is stored if no
   * region has several stores, because tokens are then short anyway. It is also stored until all nodes know the marker.
   */
  sessionToStore(session: SessionToken): SessionToken {
    const { catalog, clock, upgrade } = this.#context;
    if (session.size === 0 || !catalog.hasRegionOfSeveralStores || !upgrade.isEnabled(SETTLED_SESSIONS_SINCE))
      return session;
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
   * The writes that are on every disk, from two sources. Each store reports how far all others have acknowledged its
   * writes (`deliveredTo`). The lowest claims lag behind that, but also cover writers that are down or were replaced.
   */
  #writesOnAllDisks(): VersionVector {
    const { peers, store } = this.#context;
    const reported = [...peers.all()].flatMap(({ storeId, deliveredTo }) =>
      storeId ? [[storeId, deliveredTo] as const] : [],
    );
    return join(this.#lowestClaims(), new Map([...reported, [store.id, this.#deliveredTo()]]));
  }

  /**
   * For each writing store, the lowest claim that any store has about it. For a store that is down, the claims that it
   * last reported are used. The same goes for a retired store, which may still serve reads.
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
