import { type Sequence, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { majoritySize, type Replica } from '@meridian/core/cluster/placement/by-distance';
import { memberSince } from '@meridian/core/cluster/placement/layout';
import type { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import type { AnnouncedRollback } from '@meridian/core/protocol/ping';
import { join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Clock } from '../../../ports/clock.ts';
import type { Log } from '../../../ports/log.ts';
import type { Random } from '../../../ports/random.ts';
import type { Store } from '../../../ports/store.ts';
import type { Peers } from '../../cluster/peers.ts';
import { FULL_SCAN_BEHIND_AFTER_MS, Job } from '../../runtime/job.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { CLEAN_ENTRY } from '../metadata/layout-metadata.ts';
import { updateStreamPositions } from '../metadata/positions.ts';
import { loadOwnWrites, moreCertainOf, type RollbackCertainty, recordOwnWrites } from './own-writes.ts';
import { SkippedStores } from './skipped-stores.ts';
import { clearSourceClaims } from './source-claims.ts';
import { wasReadWhileBootstrapping } from './sources.ts';

// A store that is new, has a new id, or must hold different keys than before copies its records from its peers. This
// file decides when such a *bootstrap* starts and when it is complete. `node/replication/receiver.ts` does the copying.
//
// To *read* a peer is to receive its replication stream from the beginning to the end. The store keeps a *position* per
// peer: where the stream resumes (`cursor`), the store's claim about the peer (`applied`), and whether the peer has
// been read (`isFilled`). A bootstrap has three steps:
// 1. `restart` resets the positions. A disk's first bootstrap has none to reset. All others are called *repeated*.
// 2. The peers are read, until `finishIfComplete` finds that enough of them have been.
// 3. `#end` inherits the peers' claims, removes what they have garbage-collected, and records the completion.
//
// A *refill* is a repeated bootstrap that an operator requests for a store that has lost rows. A store's *former ids*
// are those that it had before its disk was replaced, or before it took a new id.
// docs/internals/replication.md has the rules, under "Bootstrapping a store".

/**
 * The metadata entry with the state of the store's bootstrap:
 * - absent during a disk's first bootstrap;
 * - `RESETTING_POSITIONS` and then `BOOTSTRAPPING_AGAIN` during a repeated bootstrap;
 * - after a bootstrap, the fingerprint of the first layout, or `BOOTSTRAPPED_RUNNING`.
 */
const BOOTSTRAPPED_ENTRY = 'filled-under-layout';
/** Step 1 is running. A node that restarts in this state resets the positions again. */
const RESETTING_POSITIONS = 'forgetting';
/**
 * The positions are reset, and the peers are being read. A random id is appended to this text, so that the end of one
 * bootstrap cannot be mistaken for the end of a later one.
 */
const BOOTSTRAPPING_AGAIN = 'filling-anew';
const BOOTSTRAP_ID_LENGTH = 8;
/** The metadata key that is `yes` if the store's very first bootstrap was restarted before it had finished. */
const NEVER_BOOTSTRAPPED_ENTRY = 'never-filled';
/**
 * The store is bootstrapped, and follows the *running layout*: one that the cluster has changed online. Online changes
 * move the records, so they start no bootstrap.
 */
const BOOTSTRAPPED_RUNNING = 'filled-under-running-layout';
/**
 * How long a bootstrap waits before it logs the stores that it cannot reach. Just after this node has
 * started, those stores may still be starting too.
 */
const MISSING_UNREPORTED_MS = 10_000;

/** The metadata key for `Bootstrap.refillStartSequence`. Empty if the latest bootstrap is not a refill. */
const REFILL_ENTRY = 'refill-after';

interface BootstrapDependencies {
  readonly store: Store;
  readonly peers: Peers;
  readonly placement: PlacementTable;
  readonly catalog: Catalog;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /**
   * Returns how far the peers had merged the writes of other stores. The bootstrap inherits these claims
   * (watermarks) for stores that no longer exist.
   */
  readonly inheritedClaims: () => VersionVector;
  /** Records on disk what the peers could not restore, because they had lost it too. If it fails, it is called again later. */
  readonly recordLosses: () => Promise<void>;
  /** The last part of step 3. If it fails, it is called again later. */
  readonly removeAbsent: RemoveAbsent;
}

/**
 * Learns which deleted records the peers have garbage-collected. Removes them here too if the store had records before
 * this bootstrap (`heldData`). `mayFinishWithout` says whether the given stores may be left unasked.
 */
export type RemoveAbsent = (
  heldData: boolean,
  mayFinishWithout: (stores: readonly StoreName[]) => boolean,
) => Promise<void>;

/**
 * The bootstrap of this node's store. Invariants:
 * - The store accepts writes from the start, but counts towards no quorum until the bootstrap is complete.
 * - A bootstrap is complete only when every live store has been read. One store would not be enough: it may lack recent
 *   writes of the others.
 * - The state of the bootstrap is on disk, so it survives a restart, and is the same for all nodes of a *shared* store
 *   (one database that several nodes use).
 */
export class Bootstrap {
  readonly job: Job;
  readonly skippedStores: SkippedStores;
  readonly #dependencies: BootstrapDependencies;
  /** Identifies the first layout, which is in force until an online change. */
  fingerprint: string;
  /** Whether the layout was changed online. */
  #followsRunningLayout = false;
  /** True during step 3. */
  isEnding = false;
  /**
   * True from `restart` until step 1 is on disk. Until then, the arguments of `restart` are only in memory, in
   * `#rollback` and `#currentUpTo`.
   */
  #mustResetPositions = false;
  #isResettingPositions = false;
  /** Set if a rollback of the disk caused this bootstrap. */
  #rollback: RollbackCertainty | undefined;
  /** Set for a refill: see `refillStartSequence`. */
  #currentUpTo: Sequence | undefined;
  /**
   * How many bootstraps this process has started. An asynchronous step reads this number before and
   * after it waits, to detect that a newer bootstrap has started meanwhile.
   */
  startedCount = 0;
  #missingSinceMs: number | undefined;
  #isMissingReported = false;

  constructor(dependencies: BootstrapDependencies, fingerprint: string) {
    this.#dependencies = dependencies;
    this.fingerprint = fingerprint;
    this.skippedStores = new SkippedStores(dependencies.store, dependencies.catalog);
    this.job = new Job(dependencies, {
      name: 'bootstrap',
      onCheck: () => this.onProgress(),
      isDue: () => !this.isBootstrapped(),
      behindAfterMs: FULL_SCAN_BEHIND_AFTER_MS,
    });
  }

  /**
   * Whether the store's bootstrap is complete. The state is read from the store's metadata each time, because
   * another node that shares the store may finish the bootstrap or start a new one.
   */
  isBootstrapped = (): boolean => {
    const entry = this.#dependencies.store.metadataEntry(BOOTSTRAPPED_ENTRY);
    return (
      !this.#mustResetPositions &&
      (entry === this.fingerprint || (this.#followsRunningLayout && entry === BOOTSTRAPPED_RUNNING))
    );
  };

  /** Whether the store has completed its latest bootstrap under another layout than the one in force. */
  get isOutdated(): boolean {
    const hasFinished =
      this.#dependencies.store.metadataEntry(BOOTSTRAPPED_ENTRY) !== undefined && !this.#isRepeatedBootstrap;
    return hasFinished && !this.#mustResetPositions && !this.isBootstrapped();
  }

  /** Whether this disk has yet to complete its first bootstrap. If so, it has never been part of a quorum. */
  get isNeverBootstrapped(): boolean {
    const { store } = this.#dependencies;
    if (store.metadataEntry(BOOTSTRAPPED_ENTRY) === undefined) return true;
    return this.#isRepeatedBootstrap && store.metadataEntry(NEVER_BOOTSTRAPPED_ENTRY) === 'yes';
  }

  get #isRepeatedBootstrap(): boolean {
    const entry = this.#dependencies.store.metadataEntry(BOOTSTRAPPED_ENTRY) ?? '';
    return entry === RESETTING_POSITIONS || entry.startsWith(BOOTSTRAPPING_AGAIN);
  }

  /**
   * Set during a refill: the store's sequence when the refill started. The store has missed no delete, so it keeps
   * its rows up to this sequence even if its peers lack them. They may be the only good copy. It is 0 if the store may
   * have got old rows back, so that none of its rows counts as current.
   */
  get refillStartSequence(): Sequence | undefined {
    if (this.#mustResetPositions) return this.#currentUpTo;
    const entry = this.#isRepeatedBootstrap && this.#dependencies.store.metadataEntry(REFILL_ENTRY);
    return entry ? (Number(entry) as Sequence) : undefined;
  }

  /**
   * Whether the store may hold deleted values whose tombstones its peers have already garbage-collected. If so, a value
   * counts as deleted once a peer that had merged its write has no record of the key.
   */
  get mayHaveMissedDeletes(): boolean {
    return !this.isBootstrapped() && this.refillStartSequence === undefined;
  }

  /**
   * Set while the store is being bootstrapped because its disk was, or may have been, rolled back to a snapshot. Says
   * whether the rollback is proven, and up to which sequence the disk has the writes of each former id. A peer that has
   * seen later writes of such an id thereby proves the rollback (`own-writes.ts`).
   */
  get rollback(): AnnouncedRollback | undefined {
    const unsavedRollback = this.#mustResetPositions ? this.#rollback : undefined;
    if (!unsavedRollback && !this.#isRepeatedBootstrap) return undefined;
    const { rollback, held } = loadOwnWrites(this.#dependencies.store, unsavedRollback, this.#isRepeatedBootstrap);
    return rollback && { isProven: rollback === 'proven', held };
  }

  /** Call this when the node learns of an online change. */
  followRunningLayout(): void {
    this.#followsRunningLayout = true;
  }

  /** Records on disk that a bootstrapped store no longer depends on the first layout. Call it after `followRunningLayout`. */
  async recordRunningLayout(): Promise<void> {
    if (this.#dependencies.store.metadataEntry(BOOTSTRAPPED_ENTRY) === this.fingerprint)
      await this.#dependencies.store.replaceMetadataEntry(BOOTSTRAPPED_ENTRY, this.fingerprint, BOOTSTRAPPED_RUNNING);
  }

  /**
   * At startup, starts a new bootstrap if the store has missed a layout, because it may now be a replica of keys that it
   * never received. Its replication positions still indicate that it has all writes, so they are reset.
   * If the reset cannot be written, this rejects and the node must not start. With the old positions,
   * sessions would miss writes, and merges would drop incoming records as already seen.
   */
  async start(): Promise<void> {
    const { placement, store } = this.#dependencies;
    // A store outside the layout stays as it is until a change adds it.
    if (this.isBootstrapped() || placement.regionOfStore(storeNameOf(store.id)) === undefined) return;
    const storedState = this.#dependencies.store.metadataEntry(BOOTSTRAPPED_ENTRY);
    const { isNew, sequence, shared } = this.#dependencies.store;
    // A database with records but no metadata looks new. Treat its bootstrap as a repeated one, because only that kind
    // checks whether existing records were deleted elsewhere.
    if (shared && isNew && sequence > 0) await this.restart('its database has records, but had lost its metadata');
    if (storedState !== undefined && !storedState.startsWith(BOOTSTRAPPING_AGAIN))
      await this.restart('the layout has changed', undefined, this.refillStartSequence);
    await this.finishIfComplete();
  }

  /**
   * Starts a new bootstrap of the store from all peers. `rollback` is set if the cause is a rollback of the disk.
   * `currentUpTo` is set for a refill, and becomes `refillStartSequence`.
   */
  async restart(reason: string, rollback?: RollbackCertainty, currentUpTo?: Sequence): Promise<void> {
    this.#currentUpTo = currentUpTo;
    this.#rollback = this.#mustResetPositions ? moreCertainOf(this.#rollback, rollback) : rollback;
    this.startedCount += 1;
    this.skippedStores.reset();
    this.#missingSinceMs = undefined;
    this.#isMissingReported = false;
    this.#mustResetPositions = true;
    await this.#resetPositions(this.startedCount);
    this.#dependencies.log.warn(
      { event: 'bootstrap.restarted', reason },
      'this store is copying its data from its peers again; it does not count towards quorums until that finishes',
    );
  }

  /**
   * Resets the replication positions at the start of a bootstrap, so that every peer is read from the beginning, whatever an earlier
   * bootstrap has read. If the write fails, `finishIfComplete` retries.
   */
  async #resetPositions(bootstrapNumber: number): Promise<void> {
    this.#isResettingPositions = true;
    try {
      const neverBootstrapped = this.isNeverBootstrapped ? 'yes' : '';
      if ((this.#dependencies.store.metadataEntry(NEVER_BOOTSTRAPPED_ENTRY) ?? '') !== neverBootstrapped)
        await this.#dependencies.store.setMetadataEntry(NEVER_BOOTSTRAPPED_ENTRY, neverBootstrapped);
      if (this.#dependencies.store.metadataEntry(CLEAN_ENTRY))
        await this.#dependencies.store.setMetadataEntry(CLEAN_ENTRY, '');
      const refill = String(this.#currentUpTo ?? '');
      if ((this.#dependencies.store.metadataEntry(REFILL_ENTRY) ?? '') !== refill)
        await this.#dependencies.store.setMetadataEntry(REFILL_ENTRY, refill);
      await recordOwnWrites(
        this.#dependencies.store,
        loadOwnWrites(this.#dependencies.store, this.#rollback, this.#isRepeatedBootstrap),
      );
      await this.#dependencies.store.setMetadataEntry(BOOTSTRAPPED_ENTRY, RESETTING_POSITIONS);
      await this.#dependencies.store.forgetPositions();
      await clearSourceClaims(this.#dependencies.store);
      await this.#dependencies.store.setMetadataEntry(
        BOOTSTRAPPED_ENTRY,
        `${BOOTSTRAPPING_AGAIN} ${this.#dependencies.random.id(BOOTSTRAP_ID_LENGTH)}`,
      );
      if (bootstrapNumber === this.startedCount) this.#mustResetPositions = false;
    } finally {
      this.#isResettingPositions = false;
    }
  }

  /**
   * Inherits the peers' claims about store ids that no longer exist. For example, a peer has merged the writes of a
   * dead disk up to sequence 90. The bootstrap has copied those writes from the peer, so this store may claim 90 too.
   * The dead disk sends no stream that would raise the claim.
   *
   * A retired store's id counts as gone even while that store is connected, because it is about to take a new one.
   *
   * The peers' claims about this store's former ids can rise during the bootstrap. The store would then seem to lack its
   * own writes, and would bootstrap again. So it also takes those current claims. That is safe only if it has read all
   * stores (`hasReadAll`), and thus has every surviving write of those ids.
   */
  async #inheritClaims(bootstrapNumber: number, hasReadAll: boolean): Promise<void> {
    const { peers, store } = this.#dependencies;
    const ownName = storeNameOf(store.id);
    const formerIdClaims = [...(hasReadAll ? peers.all() : [])]
      .filter((peer) => peers.isLive(peer) && peer.isBootstrapped)
      .map(({ claims }): VersionVector => new Map([...claims].filter(([id]) => storeNameOf(id) === ownName)));
    const members = [...peers.all()].filter((peer) => !peers.isRetired(peer));
    const currentIds = new Set([store.id, ...members.map(({ storeId }) => storeId)]);
    const claimsAboutGoneIds = [...formerIdClaims.reduce(join, this.#dependencies.inheritedClaims())].filter(
      ([id]) => !currentIds.has(id),
    );
    if (claimsAboutGoneIds.length === 0) return;
    await updateStreamPositions(store, (view) =>
      (bootstrapNumber === this.startedCount ? claimsAboutGoneIds : []).map(([id, sequence]) => {
        const applied = Math.max(sequence, view.position(id)?.applied ?? 0) as Sequence;
        return [id, { cursor: applied, applied, isFilled: true }];
      }),
    );
  }

  /**
   * Whether this is a new store that cannot bootstrap, because it reaches none of the older stores that have the data. That is
   * normal until an operator adds the store to the layout, because the cluster does not know it before then.
   * Always false for the first stores of a cluster, which need no data. Also false for a store that has
   * bootstrapped before, which has data to serve.
   */
  get reachesNoOlderStore(): boolean {
    if (this.isBootstrapped() || this.#dependencies.store.metadataEntry(BOOTSTRAPPED_ENTRY) !== undefined) return false;
    const olderStores = this.#olderStores();
    return olderStores.length > 0 && !olderStores.some((name) => this.#dependencies.peers.isStoreLive(name));
  }

  /**
   * Whether a peer places keys differently, and this node knows no agreed layout that would settle which is right.
   */
  get isClusterFileDisputed(): boolean {
    const { catalog, peers } = this.#dependencies;
    if (catalog.layout.latest) return false;
    return [...peers.all()].some(({ isUp, hasDifferentPlacement }) => isUp && hasDifferentPlacement);
  }

  /** Called twice a second, and whenever a stream has made progress. */
  onProgress(): void {
    if (this.isBootstrapped()) return;
    void this.job.runItem(async () => {
      await this.finishIfComplete();
      return { isUnfinished: !this.isBootstrapped() };
    });
  }

  /** Finishes the bootstrap if enough stores have been read. */
  async finishIfComplete(): Promise<void> {
    if (this.isEnding || this.#isResettingPositions) return;
    if (this.#mustResetPositions) return this.#resetPositions(this.startedCount);
    // A store that rejects all records has copied nothing, whatever its positions say.
    if (this.#dependencies.store.shared?.hasMismatch) return;
    const entry = this.#dependencies.store.metadataEntry(BOOTSTRAPPED_ENTRY);
    // Another node of this shared store started to reset the positions, and may have stopped halfway.
    if (entry === RESETTING_POSITIONS)
      return this.restart(
        'another node of this store did not finish the bootstrap',
        undefined,
        this.refillStartSequence,
      );
    // There is nothing to finish: the bootstrap is complete, or another node that shares this store has completed it under another
    // layout.
    if (entry !== undefined && !entry.startsWith(BOOTSTRAPPING_AGAIN)) return;
    const ownName = storeNameOf(this.#dependencies.store.id);
    const others = this.#dependencies.placement
      .allStores()
      .filter(({ name }) => name !== ownName && this.#dependencies.peers.bestNodeOfStore(name) !== undefined);
    /** Stores that count as read. */
    const sources = new Set<StoreName>();
    /** Stores that were read before their own bootstrap was complete, so they may not have had all records. */
    const incompleteSources: StoreName[] = [];
    /** Unread stores that are unreachable. Excludes retired stores that are back with a new disk, and so lack data. */
    const missing: StoreName[] = [];
    for (const { name } of others) {
      const peer = this.#dependencies.peers.bestNodeOfStore(name);
      const isLive = this.#dependencies.peers.isStoreLive(name);
      const id = peer?.storeId;
      const isRead = id !== undefined && this.#dependencies.store.positions.get(id)?.isFilled;
      if (isRead && peer?.isBootstrapped && !wasReadWhileBootstrapping(this.#dependencies.store, id)) sources.add(name);
      // The peer was read too early. If it is live and bootstrapped by now, it is being read again, and the next branch
      // waits for it like for any unread live peer.
      else if (isRead && !(isLive && peer?.isBootstrapped)) incompleteSources.push(name);
      else if (isLive) return;
      else if (!this.#dependencies.peers.isBackWithNewDisk(name)) missing.push(name);
    }
    // A peer that was read during its own bootstrap may lack records that only an unreachable store has. So such peers count as read only
    // if every store can be reached.
    if (missing.length === 0) for (const name of incompleteSources) sources.add(name);
    const unread = others.filter(({ name }) => !sources.has(name)).map(({ name }) => name);
    if (!this.mayFinishWithout(unread) || !this.#hasReadOlderStore()) {
      this.#reportMissing(missing);
      return;
    }
    // An unread store may later report writes of the lost disk that this one lacks. That normally starts another
    // bootstrap. `SkippedStores` avoids it if no unread store shares a key with this one.
    this.skippedStores.reset(unread.length > 0 && this.#replacesLostDisk ? unread : []);
    this.isEnding = true;
    try {
      await this.#end(this.startedCount, entry, sources.size, unread.length === 0 && incompleteSources.length === 0);
    } finally {
      this.isEnding = false;
    }
  }

  /**
   * Whether the bootstrap has read at least one store that was in the cluster before this one, if there is any. Without
   * this rule, several new, empty stores could bootstrap from each other and act as a new cluster.
   */
  #hasReadOlderStore(): boolean {
    const olderStores = this.#olderStores();
    const isRead = (id: StoreId | undefined) =>
      id !== undefined && this.#dependencies.store.positions.get(id)?.isFilled === true;
    return (
      olderStores.length === 0 ||
      olderStores.some((name) => isRead(this.#dependencies.peers.bestNodeOfStore(name)?.storeId))
    );
  }

  /** The stores that joined the layout earlier than this store. Empty for the first stores of a cluster. */
  #olderStores(): readonly StoreName[] {
    const ownName = storeNameOf(this.#dependencies.store.id);
    const stores = this.#dependencies.placement.layout.regions.flatMap(({ stores: present, formerStores }) =>
      present.map((store) => ({ name: store.name, since: memberSince(store, formerStores) })),
    );
    const ownSince = stores.find(({ name }) => name === ownName)?.since ?? 1;
    return stores.filter(({ since }) => since < ownSince).map(({ name }) => name);
  }

  /**
   * Whether this is a new disk that takes over no keys from other stores: it gets only the keys of its store's previous
   * disk, if there was one. That is ruled out while an online `layoutChange` is running. While no agreed layout is known,
   * it is also ruled out for a store that joined later than others, because a change may be about to add it.
   */
  get #replacesLostDisk(): boolean {
    const { layoutChange, layout } = this.#dependencies.catalog;
    return (
      this.isNeverBootstrapped && !layoutChange && (layout.latest !== undefined || this.#olderStores().length === 0)
    );
  }

  /** Logs one warning about the stores that block the bootstrap, once it has been blocked for `MISSING_UNREPORTED_MS`. */
  #reportMissing(missing: readonly StoreName[]): void {
    const nowMs = this.#dependencies.clock.monotonicMs();
    this.#missingSinceMs ??= nowMs;
    if (this.#isMissingReported || nowMs - this.#missingSinceMs < MISSING_UNREPORTED_MS) return;
    this.#isMissingReported = true;
    const details = { missing: missing.join(', ') };
    this.#dependencies.log.warn(
      { event: 'bootstrap.waiting', ...details },
      'bootstrap is waiting for unreachable stores; this store does not count towards quorums until it has copied their data',
    );
  }

  /**
   * Runs step 3. The completion is not recorded if a newer bootstrap has started meanwhile. `entry` is the value that
   * `finishIfComplete` read from `BOOTSTRAPPED_ENTRY`.
   */
  async #end(
    bootstrapNumber: number,
    entry: string | undefined,
    sourceCount: number,
    hasReadAll: boolean,
  ): Promise<void> {
    await this.#dependencies.recordLosses();
    await this.#inheritClaims(bootstrapNumber, hasReadAll);
    await this.#dependencies.removeAbsent(entry !== undefined, (stores) => this.mayFinishWithout(stores));
    if (bootstrapNumber !== this.startedCount) return;
    const layout = this.#followsRunningLayout ? BOOTSTRAPPED_RUNNING : this.fingerprint;
    if (!(await this.#dependencies.store.replaceMetadataEntry(BOOTSTRAPPED_ENTRY, entry, layout))) return;
    this.#dependencies.log.info(
      { event: 'bootstrap.completed', origins: sourceCount, sequence: this.#dependencies.store.sequence },
      'bootstrap complete',
    );
    if (bootstrapNumber === this.startedCount) await clearSourceClaims(this.#dependencies.store);
  }

  /**
   * Whether this store may finish its bootstrap without reading these peers. The store must get every write that a
   * quorum acknowledged. With 5 replicas, a write may be on only 3 disks. If one was this store's lost disk, 2 are
   * left, so at most 1 peer may stay unread. In general, a quorum of q allows q - 2 unread peers.
   *
   * How the limit applies:
   * - For a new disk that only replaces a lost one: to the replicas of each partition separately.
   * - In any other bootstrap: to all peers together, because any of them may have held this store's keys.
   * - During a layout change that needs quorums in both layouts: to each layout.
   * - To the voters for the metadata, separately.
   * - In a new cluster too, because it looks like an old cluster of which only some stores have started.
   *
   * Peers that do not count against the limit:
   * - A retired peer that has returned with a new disk, and so has no acknowledged write. Waiting for it would
   *   deadlock: it can be read only after a majority has readmitted it, and that majority may need this store.
   * - During a refill, any retired peer that has not been readmitted (`isRetiredAndAway`). A refill keeps this store's
   *   data, so this store still has the writes that it acknowledged as part of a quorum.
   */
  mayFinishWithout(stores: readonly StoreName[]): boolean {
    const { catalog, peers, store } = this.#dependencies;
    const isRefill = this.refillStartSequence !== undefined;
    const unread = stores.filter(
      (name) => !peers.isBackWithNewDisk(name) && !(isRefill && catalog.layout.isRetiredAndAway(name)),
    );
    // While the cluster has not agreed on this node's cluster file, an unread store may serve under another layout,
    // and may have the only replica of some keys.
    if (unread.some((name) => this.isClusterFileDisputed && !catalog.layout.isRetiredAndAway(name))) return false;
    const ownName = storeNameOf(store.id);
    if (unread.length > 0 && this.#replacesLostDisk)
      return [catalog.voters, ...catalog.replicaListsIncluding(ownName)].every((replicas) =>
        hasReadEveryQuorum(replicas, unread, ownName),
      );
    return catalog.quorumLayouts().every(({ sources, replicaCounts, voters }) => {
      const counts = replicaCounts.filter((count) => count > 1);
      const unreadSources = unread.filter((name) => sources.includes(name));
      return (
        unreadSources.length <= Math.min(...counts.map(unreadMax)) && hasReadEveryQuorum(voters, unreadSources, ownName)
      );
    });
  }
}

/** A store that is not among the replicas was in no quorum itself, so one more of them may stay unread. */
function hasReadEveryQuorum(replicas: readonly Replica[], unread: readonly StoreName[], ownName: StoreName): boolean {
  const isReplica = replicas.some(({ store }) => store === ownName);
  const unreadCount = replicas.filter(({ store }) => unread.includes(store)).length;
  return unreadCount <= (isReplica ? unreadMax(replicas.length) : majoritySize(replicas.length) - 1);
}

/** How many of a key's replicas may stay unread: see `mayFinishWithout`. */
function unreadMax(replicas: number): number {
  return Math.max(0, majoritySize(replicas) - 2);
}
