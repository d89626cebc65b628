import { type Sequence, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { placementsOf } from '@meridian/core/cluster/placement/namespace';
import { descends, EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { ClaimReport } from '@meridian/core/replication/gc';
import { inheritedClaims } from '@meridian/core/replication/inherited-claims';
import { lastClaimReport, type Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../store/context.ts';
import { updateStreamPositions } from '../store/metadata/positions.ts';

type Dependencies = Pick<
  NodeContext,
  'appliedSequences' | 'bootstrap' | 'catalog' | 'peers' | 'placement' | 'self' | 'store'
>;

/** What this store knows of another store at the start of an anti-entropy comparison with it. */
interface BeforeComparison extends ClaimReport {
  /**
   * The store ids whose disks had already been replaced when the comparison started. Those disks send nothing more. So
   * the comparison gives this store every write from those disks that the peer will ever have.
   */
  readonly replacedDisks: ReadonlySet<StoreId>;
}

interface CompletedComparison extends BeforeComparison {
  readonly store: StoreName;
  /**
   * How many bootstraps this store had started at the time of the comparison. A later bootstrap invalidates the
   * comparison, because this store may have lost the records that the comparison transferred.
   */
  readonly bootstrapCount: number;
}

/**
 * Lets the surviving stores converge on their claims about a lost store: the watermarks of how many of its writes they have
 * merged. Until their claims agree, records that contain its last writes cannot be garbage-collected.
 * Say store C dies after sending its writes up to 100 to A, but only up to 90 to B. No stream will bring B the rest.
 * After anti-entropy comparisons with all peers, B has every write that they have. It then raises its claim towards
 * 100, as far as is safe if C should come back.
 * A store id is *lost* in any of three cases, which differ in how far a claim may be raised (`#adoptableClaims`):
 * - *Replaced*: the store has since taken another id. The old id's disk is gone for good.
 * - *Departed*: the store has left the layout.
 * - *Retired*: an operator has declared the store gone. It may still come back with its disk, and is lost only until
 *   then (`isRetiredAndAway`).
 */
export class ClaimsOfLostStores {
  readonly #context: Dependencies;
  readonly #compared = new Map<StoreName, CompletedComparison>();

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /**
   * Takes a snapshot of a peer's claims just before an anti-entropy comparison with it, so that this store can adopt them afterwards.
   * Returns `undefined` if the claims are unknown. It also does so while this store is bootstrapping, because a comparison made then cannot
   * be used to raise claims.
   */
  snapshotPeerClaims(store: StoreName): BeforeComparison | undefined {
    const { peers, bootstrap } = this.#context;
    const peer = peers.bestNodeOfStore(store);
    const report = peer && bootstrap.isBootstrapped() ? lastClaimReport(peer) : undefined;
    return report && { ...report, replacedDisks: this.#replacedDisks() };
  }

  /**
   * Records that an anti-entropy comparison with the peer `store` is complete. Once all peers have been compared, this store adopts their
   * claims about lost stores, as far as that is safe. `before` comes from `snapshotPeerClaims`.
   */
  async onCompared(store: StoreName, before: BeforeComparison | undefined): Promise<void> {
    const { bootstrap } = this.#context;
    if (!before || !bootstrap.isBootstrapped()) return;
    this.#compared.set(store, { ...before, store, bootstrapCount: bootstrap.startedCount });
    await this.#adoptClaims();
  }

  /** The claims that `store` had just before its last anti-entropy comparison with this store. */
  claimsAtLastComparison = (store: StoreName): VersionVector | undefined => this.#lastComparisonWith(store)?.claims;

  #lastComparisonWith(store: StoreName): CompletedComparison | undefined {
    const compared = this.#compared.get(store);
    return compared?.bootstrapCount === this.#context.bootstrap.startedCount ? compared : undefined;
  }

  #otherStores(): readonly StoreName[] {
    const { placement, self, catalog } = this.#context;
    const others = placement
      .allStores()
      .filter(({ name }) => name !== self.store && !catalog.layout.isRetiredAndAway(name));
    return others.map(({ name }) => name);
  }

  /** Whether the id is replaced, departed or retired. */
  #isLost(id: StoreId): boolean {
    const { peers, self, store, catalog } = this.#context;
    const name = storeNameOf(id);
    if (name === self.store) return id !== store.id;
    if (catalog.layout.isRetiredAndAway(name)) return true;
    // True if all nodes of the store report another id (replaced), or if the store has no nodes (departed).
    return peers.nodesOf(name).every(({ storeId }) => storeId !== undefined && storeId !== id);
  }

  /**
   * Whether the disk behind `id` is permanently gone, which is known when its store has taken another id. It is false for
   * a store that was retired or has left the layout, because such a store may still have its disk.
   */
  #isDiskReplaced(id: StoreId): boolean {
    const { peers, self, catalog } = this.#context;
    const name = storeNameOf(id);
    const isInLayout = name === self.store || peers.nodesOf(name).length > 0;
    return isInLayout && !catalog.layout.isRetiredAndAway(name) && this.#isLost(id);
  }

  #replacedDisks(): ReadonlySet<StoreId> {
    const { appliedSequences, peers } = this.#context;
    const known = [appliedSequences.claims(), ...[...peers.all()].map(({ claims: applied }) => applied)];
    return new Set(known.flatMap((claims) => [...claims.keys()]).filter((id) => this.#isDiskReplaced(id)));
  }

  /**
   * The peers that this store must compare its records with (anti-entropy) before it may claim more writes of a lost
   * store. Empty if no peer has more of those writes than this store.
   */
  storesToCompare(): readonly StoreName[] {
    const { peers, bootstrap, appliedSequences } = this.#context;
    if (!bootstrap.isBootstrapped()) return [];
    const live = this.#otherStores().flatMap((name) => {
      const peer = peers.bestNodeOfStore(name);
      return peer && peers.isLive(peer) && peer.isBootstrapped ? [peer] : [];
    });
    const isBehind = live.some((peer) =>
      this.#claimsAboutLostStores(peer).some(([id, sequence]) => appliedSequences.appliedSequenceOf(id) < sequence),
    );
    return isBehind ? live.filter((peer) => !this.#isComparisonCurrent(peer)).map(({ storeName }) => storeName) : [];
  }

  /** Whether the last comparison with the peer still covers everything that the peer now claims about lost stores. */
  #isComparisonCurrent(peer: Peer): boolean {
    const compared = this.#lastComparisonWith(peer.storeName);
    if (!compared) return false;
    const claims = this.#claimsAboutLostStores(peer);
    const isReplacedSinceComparison = claims.some(
      ([id]) => this.#isDiskReplaced(id) && !compared.replacedDisks.has(id),
    );
    return !isReplacedSinceComparison && descends(compared.claims, new Map(claims));
  }

  #claimsAboutLostStores({ claims: applied }: Peer): readonly (readonly [StoreId, Sequence])[] {
    return [...applied].filter(([id]) => this.#isLost(id));
  }

  async #adoptClaims(): Promise<void> {
    const { store, bootstrap } = this.#context;
    const others = this.#otherStores();
    const compared = others.flatMap((name) => this.#lastComparisonWith(name) ?? []);
    if (compared.length < others.length) return;
    const adoptable = [...this.#adoptableClaims(compared)].filter(([id]) => this.#isLost(id));
    const bootstrapCount = bootstrap.startedCount;
    // In a replication position, `applied` is the claim, and `isFilled` means that no bootstrap from that id is needed.
    await updateStreamPositions(store, (view) =>
      adoptable
        .filter(
          ([id, sequence]) => (view.position(id)?.applied ?? 0) < sequence && bootstrapCount === bootstrap.startedCount,
        )
        .map(([id, sequence]) => [id, { cursor: sequence, applied: sequence, isFilled: true }]),
    );
  }

  /** The claims that this store may adopt after anti-entropy comparisons with all other stores. */
  #adoptableClaims(compared: readonly CompletedComparison[]): VersionVector {
    const { catalog, placement, self, appliedSequences } = this.#context;
    const highestClaims = compared.reduce((claims, other) => join(claims, other.claims), EMPTY_VECTOR);
    // For a disk that was gone before all comparisons began, this store has every surviving write. Take the highest
    // claim.
    const claimsAboutReplaced = [...highestClaims].filter(([id]) =>
      compared.every((other) => other.replacedDisks.has(id)),
    );
    // Every lost id gets at least the result of the cautious rule, `inheritedClaims`. For each key held here, that rule
    // finds the highest claim among the key's replicas, and it takes the lowest result. If one key's replicas have
    // reached at most 90, and another key's 100, the claim becomes 90. A store that seems lost may come back with
    // writes that no other store has. With a higher claim, this store would drop those writes as already seen.
    const placements = placementsOf(catalog.retainedNamespaces());
    const holders = [...compared, { store: self.store, claims: appliedSequences.claimsIncludingOwn() }];
    const inherited = inheritedClaims(self.store, holders, placements, placement);
    // A store that departed in an online layout change has handed over all its keys, and never comes back with data.
    // The comparisons have copied all its writes here, so take the highest claim of any peer about it.
    // That is unsafe if a retired store may still return with some of those writes, or if the layout was never changed
    // online (`epoch` is 0). Then apply the cautious rule to the peers' claims alone, ignoring keys that no peer holds.
    const { hasRetiredStores, epoch } = catalog.layout;
    const claimsOfPeers =
      hasRetiredStores || epoch === 0 ? inheritedClaims(self.store, compared, placements, placement) : highestClaims;
    const claimsAboutDeparted = [...claimsOfPeers].filter(([id]) => this.#hasDeparted(id));
    return join(inherited, new Map([...claimsAboutDeparted, ...claimsAboutReplaced]));
  }

  #hasDeparted(id: StoreId): boolean {
    const { peers, self, catalog } = this.#context;
    const name = storeNameOf(id);
    return name !== self.store && peers.nodesOf(name).length === 0 && !catalog.layout.isRetired(id);
  }
}
