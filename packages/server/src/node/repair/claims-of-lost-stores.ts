import { type Sequence, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { placementsOf } from '@meridian/core/cluster/placement/namespace';
import { descends, EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { ClaimReport } from '@meridian/core/replication/gc';
import { inheritedClaims } from '@meridian/core/replication/inherited-claims';
import { claimsOf, type Peer } from '../cluster/peer.ts';
import type { NodeContext } from '../store/context.ts';
import { changePositions } from '../store/metadata/positions.ts';

type Dependencies = Pick<
  NodeContext,
  'appliedSequences' | 'bootstrap' | 'catalog' | 'peers' | 'placement' | 'self' | 'store'
>;

/** What this store knows of another store at the start of an anti-entropy comparison with it. */
interface BeforeComparison extends ClaimReport {
  /**
   * The ids of the disks that were already lost when the comparison started. The peer can receive no more writes from
   * them. So the comparison gives this store every write of those disks that the peer will ever have.
   */
  readonly lostDisks: ReadonlySet<StoreId>;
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
 * A store id is *lost* if the store has since taken another id, or was retired (declared lost by an operator).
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
  reportOf(store: StoreName): BeforeComparison | undefined {
    const { peers, bootstrap } = this.#context;
    const peer = peers.ofStore(store);
    const report = peer && bootstrap.isBootstrapped() ? claimsOf(peer) : undefined;
    return report && { ...report, lostDisks: this.#lostDisks() };
  }

  /**
   * Records that an anti-entropy comparison with the peer `store` is complete. Once all peers have been compared, this store adopts their
   * claims about lost stores, as far as that is safe. `before` comes from `reportOf`.
   */
  async onCompared(store: StoreName, before: BeforeComparison | undefined): Promise<void> {
    const { bootstrap } = this.#context;
    if (!before || !bootstrap.isBootstrapped()) return;
    this.#compared.set(store, { ...before, store, bootstrapCount: bootstrap.count });
    await this.#adoptClaims();
  }

  /** The claims that `store` had just before its last anti-entropy comparison with this store. */
  comparedAt = (store: StoreName): VersionVector | undefined => this.#lastCompared(store)?.claims;

  #lastCompared(store: StoreName): CompletedComparison | undefined {
    const compared = this.#compared.get(store);
    return compared?.bootstrapCount === this.#context.bootstrap.count ? compared : undefined;
  }

  #otherStores(): readonly StoreName[] {
    const { placement, self, catalog } = this.#context;
    const others = placement
      .allStores()
      .filter(({ name }) => name !== self.store && !catalog.layout.isRetiredAndAway(name));
    return others.map(({ name }) => name);
  }

  /** Whether no store has this id any more, or the store was retired. */
  #isReplacedOrRetired(id: StoreId): boolean {
    const { peers, self, store, catalog } = this.#context;
    const name = storeNameOf(id);
    if (name === self.store) return id !== store.id;
    if (catalog.layout.isRetiredAndAway(name)) return true;
    return peers.nodesOf(name).every(({ storeId }) => storeId !== undefined && storeId !== id);
  }

  /**
   * Whether the disk behind `id` is permanently gone, which is known when its store has taken another id. It is false for
   * a store that was retired or has left the layout, because such a store may still have its disk.
   */
  #isDiskLost(id: StoreId): boolean {
    const { peers, self, catalog } = this.#context;
    const name = storeNameOf(id);
    const isInLayout = name === self.store || peers.nodesOf(name).length > 0;
    return isInLayout && !catalog.layout.isRetiredAndAway(name) && this.#isReplacedOrRetired(id);
  }

  #lostDisks(): ReadonlySet<StoreId> {
    const { appliedSequences, peers } = this.#context;
    const known = [appliedSequences.claims(), ...[...peers.all()].map(({ applied }) => applied)];
    return new Set(known.flatMap((claims) => [...claims.keys()]).filter((id) => this.#isDiskLost(id)));
  }

  /**
   * The peers that this store must compare its records with (anti-entropy) before it may claim more writes of a store whose disk is gone.
   * Empty if no peer has more of those writes than this store.
   */
  due(): readonly StoreName[] {
    const { peers, bootstrap, appliedSequences } = this.#context;
    if (!bootstrap.isBootstrapped()) return [];
    const live = this.#otherStores().flatMap((name) => {
      const peer = peers.ofStore(name);
      return peer && peers.isLive(peer) && peer.isBootstrapped ? [peer] : [];
    });
    const isBehind = live.some((peer) =>
      this.#claimsOfLost(peer).some(([id, sequence]) => appliedSequences.appliedOf(id) < sequence),
    );
    return isBehind ? live.filter((peer) => !this.#isCompared(peer)).map(({ storeName }) => storeName) : [];
  }

  /** Whether the last comparison with the peer still covers everything that the peer now claims about lost stores. */
  #isCompared(peer: Peer): boolean {
    const compared = this.#lastCompared(peer.storeName);
    if (!compared) return false;
    const claims = this.#claimsOfLost(peer);
    const isDiskLostSinceComparison = claims.some(([id]) => this.#isDiskLost(id) && !compared.lostDisks.has(id));
    return !isDiskLostSinceComparison && descends(compared.claims, new Map(claims));
  }

  #claimsOfLost({ applied }: Peer): readonly (readonly [StoreId, Sequence])[] {
    return [...applied].filter(([id]) => this.#isReplacedOrRetired(id));
  }

  async #adoptClaims(): Promise<void> {
    const { store, bootstrap } = this.#context;
    const others = this.#otherStores();
    const compared = others.flatMap((name) => this.#lastCompared(name) ?? []);
    if (compared.length < others.length) return;
    const adoptable = [...this.#claimsAfter(compared)].filter(([id]) => this.#isReplacedOrRetired(id));
    const bootstrapCount = bootstrap.count;
    // In a replication position, `applied` is the claim, and `isFilled` means that no bootstrap from that id is needed.
    await changePositions(store, (view) =>
      adoptable
        .filter(([id, sequence]) => (view.position(id)?.applied ?? 0) < sequence && bootstrapCount === bootstrap.count)
        .map(([id, sequence]) => [id, { cursor: sequence, applied: sequence, isFilled: true }]),
    );
  }

  /** The claims that this store may adopt after anti-entropy comparisons with all other stores. */
  #claimsAfter(compared: readonly CompletedComparison[]): VersionVector {
    const { catalog, placement, self, appliedSequences } = this.#context;
    const highestClaims = compared.reduce((claims, other) => join(claims, other.claims), EMPTY_VECTOR);
    // For a disk that was gone before all comparisons began, this store has every surviving write. Take the highest
    // claim.
    const lostDisks = [...highestClaims].filter(([id]) => compared.every((other) => other.lostDisks.has(id)));
    // A store that seems lost may come back with writes that no other store has. If this store claimed too much, it would drop
    // those writes as already seen. So raise a claim only to a sequence that, for every key held here, some replica has reached.
    // If one key's replicas have reached at most 90, and another key's 100, the claim becomes 90.
    const placements = placementsOf(catalog.held());
    const holders = [...compared, { store: self.store, claims: appliedSequences.allClaims() }];
    const inherited = inheritedClaims(self.store, holders, placements, placement);
    // A store that left in an online layout change has handed over all its keys, and never comes back with data. The
    // comparisons have copied all its writes here, so take the highest claim of any peer about it.
    // That is unsafe in two cases: a retired store may still return with some of those writes, or the layout
    // was never changed online (`epoch` is 0). Then raise the claim only to a sequence that, for every key held here,
    // some other replica has reached. Keys with no other replica are ignored.
    const { hasRetired, epoch } = catalog.layout;
    const claimsOfPeers =
      hasRetired || epoch === 0 ? inheritedClaims(self.store, compared, placements, placement) : highestClaims;
    const claimsAboutDeparted = [...claimsOfPeers].filter(([id]) => this.#hasLeft(id));
    return join(inherited, new Map([...claimsAboutDeparted, ...lostDisks]));
  }

  #hasLeft(id: StoreId): boolean {
    const { peers, self, catalog } = this.#context;
    const name = storeNameOf(id);
    return name !== self.store && peers.nodesOf(name).length === 0 && !catalog.layout.isRetired(id);
  }
}
