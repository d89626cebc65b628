import type { StoreName } from '@meridian/core/base/ids';
import { EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { addReport, type ClaimReport, NO_REPORTS, type Reports } from '@meridian/core/replication/gc';
import { claimsOf, type Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'peers'>;

/**
 * What `ClaimReports` needs to know about anti-entropy comparisons. They matter because the last writes of a lost disk spread only through
 * comparisons, not through replication streams.
 */
interface Comparisons {
  /** The claims that `store` had just before it was last compared with this store. */
  comparedAt(store: StoreName): VersionVector | undefined;
  /**
   * The stores with which an anti-entropy comparison is scheduled but not done yet. Such a store may hold writes that this store lacks,
   * even if this store's claims are as high as that store's.
   */
  pendingStores(): readonly StoreName[];
}

/**
 * Tracks how far each other store has merged all writes, which decides when a tombstone may be removed. A store's report counts only once
 * this store has merged everything that the report covers, so that any write concurrent with the delete has arrived here.
 */
export class ClaimReports {
  readonly #context: Dependencies;
  readonly #comparisons: Comparisons;
  readonly #reports = new Map<StoreName, Reports>();

  constructor(context: Dependencies, comparisons: Comparisons) {
    this.#context = context;
    this.#comparisons = comparisons;
  }

  /** Called every `PING_MS`. */
  onTick(): void {
    const { peers, appliedSequences } = this.#context;
    const claims = appliedSequences.allClaims();
    const uncompared = this.#comparisons.pendingStores();
    for (const [store] of peers.otherStores()) {
      const peer = peers.ofStore(store);
      if (peer) this.#reports.set(store, this.#after(peer, claims, uncompared.includes(store)));
    }
  }

  #after(peer: Peer, ownClaims: VersionVector, isUncompared: boolean): Reports {
    const report = claimsOf(peer);
    // Discard the progress reports of a store that is being bootstrapped, because it may still receive records that the other
    // stores have removed.
    if (!report || !peer.isBootstrapped) return NO_REPORTS;
    const merged = join(ownClaims, this.#comparisons.comparedAt(peer.storeName) ?? EMPTY_VECTOR);
    // While an anti-entropy comparison with the peer is pending, ignore the peer's expiry promise, `pastMs`. A value may have been
    // prolonged already, by a write of a lost disk that reached the peer but not this store. Only the comparison would bring that write
    // here.
    const latest = isUncompared ? { ...report, pastMs: 0 } : report;
    return addReport(this.#reports.get(peer.storeName) ?? NO_REPORTS, latest, merged);
  }

  /**
   * Which writes `store` has merged, according to its latest report that tombstone removal may rely on. A report qualifies once this store
   * has merged the same writes. `undefined` if no report qualifies yet.
   */
  of(store: StoreName): ClaimReport | undefined {
    return this.#reports.get(store)?.counted;
  }
}
