import { type Sequence, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import { EMPTY_VECTOR, join, sameVector, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { addReport, type ClaimReport, NO_REPORTS, type PeerClaimReports } from '@meridian/core/replication/gc';
import { lastClaimReport, type Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'catalog' | 'peers'>;

const ALL_WRITES = Number.MAX_SAFE_INTEGER as Sequence;

/**
 * What `ClaimReports` needs to know about anti-entropy comparisons. When a store loses its disk, that disk's
 * replication streams end. Its last writes may have reached only some replicas, and spread only through comparisons.
 */
interface Comparisons {
  /** The claims that `store` had just before it was last compared with this store. */
  comparedAt(store: StoreName): VersionVector | undefined;
  /**
   * The stores with which an anti-entropy comparison is scheduled but not done yet. Such a store may hold writes that
   * this store lacks, even if this store's claims are as high as that store's.
   */
  pendingStores(): readonly StoreName[];
}

/**
 * Tells the garbage collector which writes each other store has merged. A tombstone may be removed only once every
 * replica has merged it. Each ping from a store is a *report* of its claims.
 *
 * A report cannot be used at once. Suppose that B reports that it has merged a delete, and C's writes up to 40. One of
 * C's writes may be concurrent with the delete, so that the key still has a value. The report is therefore *usable*
 * only once this store has also merged everything in it, including C's writes up to 40.
 *
 * If C is down, its last writes may never arrive here, and B's report would never be usable. But C's writes cannot
 * affect a key that C does not hold. For such keys, a second set of reports ignores the stores that are down.
 */
export class ClaimReports {
  readonly #context: Dependencies;
  readonly #comparisons: Comparisons;
  readonly #reports = new Map<StoreName, PeerClaimReports>();
  /**
   * Maps each store that is down to `ALL_WRITES`. Joined with this store's claims, it makes their writes look merged.
   */
  #down = EMPTY_VECTOR;
  /** Like `#reports`, but ignoring the writes of the stores that are down. Valid for keys with no replica there. */
  readonly #reportsIgnoringDown = new Map<StoreName, PeerClaimReports>();

  constructor(context: Dependencies, comparisons: Comparisons) {
    this.#context = context;
    this.#comparisons = comparisons;
  }

  /** Called every `PING_MS`. */
  onTick(): void {
    const { peers, appliedSequences } = this.#context;
    const claims = appliedSequences.claimsIncludingOwn();
    const storesAwaitingComparison = this.#comparisons.pendingStores();
    const down = this.#downStores();
    if (!sameVector(down, this.#down)) this.#reportsIgnoringDown.clear();
    this.#down = down;
    const ignoringDown = join(claims, down);
    for (const [store] of peers.otherStores()) {
      const peer = peers.bestNodeOfStore(store);
      if (!peer) continue;
      const awaitsComparison = storesAwaitingComparison.includes(store);
      this.#update(this.#reports, peer, claims, awaitsComparison);
      if (down.size > 0) this.#update(this.#reportsIgnoringDown, peer, ignoringDown, awaitsComparison);
    }
  }

  /**
   * Builds `#down`. Omits retired stores, whose writes must never be ignored: a retired store may have missed a layout
   * change, and so have written a key of which it is no longer a replica.
   */
  #downStores(): VersionVector {
    const { catalog, peers } = this.#context;
    const isDown = (name: StoreName): boolean => !peers.isStoreLive(name) && !catalog.layout.isRetiredAndAway(name);
    const ids = peers.otherStores().flatMap(([name]) => (isDown(name) && peers.bestNodeOfStore(name)?.storeId) || []);
    return new Map(ids.map((id) => [id, ALL_WRITES]));
  }

  #update(
    reports: Map<StoreName, PeerClaimReports>,
    peer: Peer,
    ownClaims: VersionVector,
    awaitsComparison: boolean,
  ): void {
    reports.set(
      peer.storeName,
      this.#withLatestReport(reports.get(peer.storeName) ?? NO_REPORTS, peer, ownClaims, awaitsComparison),
    );
  }

  #withLatestReport(
    earlierReports: PeerClaimReports,
    peer: Peer,
    ownClaims: VersionVector,
    awaitsComparison: boolean,
  ): PeerClaimReports {
    const report = lastClaimReport(peer);
    // Discard the reports of a store that is being bootstrapped, because it may still receive records that the other
    // stores have removed.
    if (!report || !peer.isBootstrapped) return NO_REPORTS;
    // The writes that this store has: those in its own claims, and those that the peer had at their last comparison.
    const merged = join(ownClaims, this.#comparisons.comparedAt(peer.storeName) ?? EMPTY_VECTOR);
    // `pastMs` is the peer's promise never to extend the TTL of a value that had expired by that time. The promise does
    // not cover an extension that the peer already has from a lost disk, and only a comparison would bring that write
    // here. So while a comparison is pending, `pastMs` is replaced with 0, which promises nothing.
    const latest = awaitsComparison ? { ...report, pastMs: 0 } : report;
    return addReport(earlierReports, latest, merged);
  }

  /**
   * The latest usable report of `store`, or `undefined` if it has none yet. To ask about one key, pass the key's
   * `replicas`. If none of them is down, the report then need not wait for the writes of stores that are down.
   */
  latestUsableReport(store: StoreName, replicas?: readonly Replica[]): ClaimReport | undefined {
    const ignoringDown = replicas && this.#reportsIgnoringDown.get(store)?.usable;
    const hasNoDownReplica =
      ignoringDown && [...this.#down.keys()].every((id) => replicas.every((one) => one.store !== storeNameOf(id)));
    return hasNoDownReplica ? ignoringDown : this.#reports.get(store)?.usable;
  }
}
