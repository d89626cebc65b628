// Copies the keys that an existing store gains in an online layout change. A new store is bootstrapped instead.
//
// Replication alone would not bring these keys. Say that a key moves from store A to this store, which claims to have
// merged A's writes up to 100. That claim covers only the keys that this store held before, so it may lack A's write 80
// to the moved key, and A will not send that write again.
//
// The first two phases of the change close the gap (`cluster/placement/layout-phases.ts` lists all phases):
// 1. In `announced`, the stores of the old layout, the *sources*, start to stream their new writes of the gained keys.
// 2. In `copying`, this store copies the earlier writes from every source.
// No write is missed, because only the old replicas accept clients' writes of these keys meanwhile.
//
// Every phase has a new number, its `epoch`. `since` is the epoch in which the change began, and serves as its id.

import { sameBytes } from '@meridian/core/base/bytes';
import { MeridianError } from '@meridian/core/base/errors';
import {
  endOfNamespace,
  type NamespaceId,
  namespaceIdOf,
  type RecordKey,
  recordKey,
  type Sequence,
  type StoreName,
  storeNameOf,
} from '@meridian/core/base/ids';
import type { RunningLayout } from '@meridian/core/cluster/definitions/layout-definition';
import { CATALOG_NAMESPACE, isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import { filterByAnyPartition } from '@meridian/core/cluster/placement/by-placement';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import { sumSizes, ZERO_SIZE } from '@meridian/core/cluster/placement/plan/placement-groups';
import { sequenceIn, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { StoredRow } from '../../../ports/store.ts';
import type { Peer } from '../../cluster/peer.ts';
import type { AbsentRecords } from '../../eventual/absent-records.ts';
import { adoptPeerRemovalSummaries, removeStaleGainedRegisters } from '../../gc/gc.ts';
import { reduceToChosenValue } from '../../namespaces/chosen-rows.ts';
import { inParallel } from '../../runtime/timing.ts';
import type { Clocks, ClusterView, NodeContext } from '../../store/context.ts';
import { updateStreamPositions } from '../../store/metadata/positions.ts';
import { fingerprintOf } from '../../store/rows/fingerprint.ts';
import { smallestKeyAfter } from '../../store/rows/pages.ts';
import { recordCopied } from './copied-data.ts';
import { type Fingerprints, scanPeerFingerprints } from './fingerprints.ts';
import { requireLivePeers } from './reachable-stores.ts';
import { mustRejoin } from './rejoining.ts';

type Dependencies = ClusterView &
  Clocks &
  Pick<
    NodeContext,
    'calls' | 'bootstrap' | 'hashes' | 'incompleteStores' | 'localStore' | 'losses' | 'lostKeys' | 'storeChunks'
  >;

const OPTIONS = { requestId: 'layout', level: 'eventual', timeoutMs: 10_000 } as const;
/** How many namespaces are copied concurrently. Even an empty namespace takes a round trip. */
const CONCURRENT_NAMESPACES = 16;
/** The maximum number of records that one call fetches from a peer. */
const FETCH_MAX = 256;
/** The metadata entry with the id of the last layout change for which this store has copied all its gained keys. */
const METADATA_NAME = 'layout-arrived';

/** The progress of a copy. After a failed call, the copy resumes from here. */
interface Progress {
  /** Changes with the epoch, and whenever a source gets a new id or reports a bootstrap. The copy then restarts. */
  readonly sourceStateKey: string;
  /** The claims of each source when the copy started. */
  readonly claimsAtStart: readonly VersionVector[];
  /** The next key to copy, by source and namespace. */
  readonly cursors: Map<string, RecordKey>;
}

/** Copies this store's gained keys, and knows which keys the store may lack until the copy is complete. */
export class GainedKeys {
  readonly #context: Dependencies;
  readonly #absentRecords: AbsentRecords;
  #copiedSize = ZERO_SIZE;
  /** Not persisted, because a node cannot know whether a source was bootstrapped again just before a crash. */
  #progress: Progress | undefined;

  constructor(context: Dependencies, absentRecords: AbsentRecords) {
    this.#context = context;
    this.#absentRecords = absentRecords;
  }

  /** Whether this store may not have the record of a key yet, although other replicas do. */
  mayLack(key: RecordKey): boolean {
    const { catalog, bootstrap } = this.#context;
    const running = catalog.layout.latest?.running;
    // A store that left the cluster, and is added again with its old disk, lacks the keys that it handed off.
    const isRejoining = running !== undefined && mustRejoin(this.#context, running, false);
    return !bootstrap.isBootstrapped() || isRejoining || (this.#isCopyPending() && this.#isGained(key));
  }

  /**
   * Whether this store has yet to complete its copy for the current layout change. Normally all copies are complete
   * once the phase `copying` is over. But a cancelled change can jump to a later phase before then.
   */
  #isCopyPending(): boolean {
    const { catalog, store } = this.#context;
    const running = catalog.layout.latest?.running;
    if (!running || !(running.isCancelled || running.phase === 'announced' || running.phase === 'copying'))
      return false;
    return store.metadataEntry(METADATA_NAME) !== String(running.since);
  }

  #isGained(key: RecordKey): boolean {
    const { catalog, hashes, self } = this.#context;
    const { layoutChange } = catalog;
    const namespace = catalog.byId(namespaceIdOf(key));
    if (!layoutChange || !namespace || namespace === 'dropped' || layoutChange.isAddedStore(self.store)) return false;
    return layoutChange.gainsPartition(self.store, namespace, partitionOf(hashes.text, key, namespace.partitionBy));
  }

  /** The namespaces in which this store gains keys. */
  #namespacesWithGainedKeys(): readonly Namespace[] {
    const { catalog, self } = this.#context;
    const { layoutChange } = catalog;
    return layoutChange
      ? filterByAnyPartition(catalog.retainedNamespaces(), (namespace, partition) =>
          layoutChange.gainsPartition(self.store, namespace, partition),
        )
      : [];
  }

  /**
   * Copies the gained keys from all sources, and returns whether the store now has them all. Returns false if the phase
   * has changed meanwhile, as when the change is cancelled, because the copy may then have skipped some keys.
   * @throws REPLICA_UNAVAILABLE, CallFailed; the caller must then retry
   */
  async copy({ epoch, since }: RunningLayout): Promise<boolean> {
    const { store, self, catalog } = this.#context;
    const { layoutChange } = catalog;
    if (!layoutChange || layoutChange.isAddedStore(self.store)) return true;
    const sources = requireLivePeers(this.#context, layoutChange.originalStores());
    if (this.#isCopyPending()) {
      const sourceStates = () =>
        sources.map(({ storeId, bootstrappingReports }) => `${storeId} ${bootstrappingReports}`).join();
      const statesAtStart = sourceStates();
      const { claimsAtStart, cursors } = this.#resumeOrRestartProgress(`${epoch} ${statesAtStart}`, sources);
      // Copy the catalog first, because this node may not know all namespaces yet.
      for (const peer of sources) await this.#copyFrom(peer, CATALOG_NAMESPACE, since, new Map());
      const gained = this.#namespacesWithGainedKeys().map(({ id }) => id);
      for (const peer of sources)
        await inParallel(gained, CONCURRENT_NAMESPACES, (id) => this.#copyFrom(peer, id, since, cursors));
      await lowerClaimsOfRetired(this.#context, claimsAtStart);
      // Start over if a source began to bootstrap again during the copy. `StreamReceiver` skips the gained keys in the
      // stream of a bootstrapping store, so this store may have missed some of their writes.
      if (sourceStates() !== statesAtStart)
        throw new MeridianError(
          'REPLICA_UNAVAILABLE',
          'A store restarted its bootstrap while keys were being copied from it for a layout change. The copy is retried automatically.',
        );
      // Some gained keys were deleted and garbage-collected, so there was no row to copy. A new write of such a key
      // must still supersede the delete, so adopt the peers' summaries of what they have removed. These are capped at
      // this store's claims, so the claims must be lowered first. The step may go without the summaries of unreachable
      // `stores` only if none of them is a source.
      const mayLack = (stores: readonly StoreName[]) => !sources.some(({ storeName }) => stores.includes(storeName));
      await adoptPeerRemovalSummaries(this.#context, gained, mayLack);
      if (catalog.layout.epoch !== epoch) return false;
      await store.setMetadataEntry(METADATA_NAME, String(since));
    }
    // Remove the rows that the sources have garbage-collected: old copies here, or what a returning store has sent. This is safe only now that this store's
    // claims cover the gained keys. A late message with a removed value is then dropped as already seen, and cannot
    // resurrect the value.
    const isGained = ({ key }: StoredRow): boolean => this.#isGained(key);
    await inParallel(this.#namespacesWithGainedKeys(), CONCURRENT_NAMESPACES, ({ id, mode }) =>
      mode === 'strong'
        ? removeStaleGainedRegisters(this.#context, id, isGained, epoch)
        : this.#absentRecords.removeAllGoneAtSources(sources, id, isGained, OPTIONS),
    );
    return true;
  }

  #resumeOrRestartProgress(sourceStateKey: string, sources: readonly Peer[]): Progress {
    if (this.#progress?.sourceStateKey !== sourceStateKey) {
      this.#copiedSize = ZERO_SIZE;
      this.#progress = {
        sourceStateKey,
        claimsAtStart: sources.map(({ claims: applied }) => applied),
        cursors: new Map(),
      };
    }
    return this.#progress;
  }

  async #copyFrom(peer: Peer, id: NamespaceId, since: number, cursors: Progress['cursors']): Promise<void> {
    const [name, end] = [`${peer.storeName} ${id}`, endOfNamespace(id)];
    const first = cursors.get(name) ?? recordKey(id, '');
    if (first === end) return;
    for await (const page of scanPeerFingerprints(this.#context, peer, first, end)) {
      const keysToFetch = await this.#differingKeys(page);
      const fetching: Promise<void>[] = [];
      for (let at = 0; at < keysToFetch.length; at += FETCH_MAX)
        fetching.push(this.#fetch(peer, keysToFetch.slice(at, at + FETCH_MAX)));
      await Promise.all(fetching);
      await this.#countCopied(peer, page, since);
      const last = [...page.keys()].at(-1);
      if (last) cursors.set(name, smallestKeyAfter(last));
    }
    cursors.set(name, end);
  }

  /**
   * Adds one page of a source's keys to the reported progress of the copy. A key comes from each of its old replicas,
   * so it is counted only for the first replica that is not retired.
   */
  async #countCopied({ storeName }: Peer, page: Fingerprints, since: number): Promise<void> {
    const { catalog, localStore, store } = this.#context;
    const keysToCount = [...page.keys()].filter((key) => {
      if (isInCatalog(key) || !this.#isGained(key)) return false;
      return (
        catalog.replicas(key).find((replica) => !catalog.layout.isRetiredAndAway(replica.store))?.store === storeName
      );
    });
    const before = this.#copiedSize;
    for (const bytes of await localStore.readAllBytes(keysToCount))
      if (bytes) this.#copiedSize = sumSizes(this.#copiedSize, { keys: 1, bytes: bytes.length });
    if (this.#copiedSize !== before) await recordCopied(store, since, this.#copiedSize);
  }

  /**
   * The gained keys and catalog keys whose records this store lacks, or has with other contents than a peer. `page` has
   * a short hash (fingerprint) of each of the peer's records.
   */
  async #differingKeys(page: Fingerprints): Promise<readonly RecordKey[]> {
    const { localStore, hashes } = this.#context;
    const keys = [...page.keys()].filter((key) => isInCatalog(key) || this.#isGained(key));
    const localRecords = await localStore.readAllBytes(keys);
    return keys.filter((key, at) => {
      const bytes = localRecords[at];
      return !bytes || !sameBytes(fingerprintOf(bytes, hashes), page.get(key) as Uint8Array);
    });
  }

  async #fetch({ node }: Peer, keys: readonly RecordKey[]): Promise<void> {
    const { calls, localStore } = this.#context;
    const rows = await calls.call(node, OPTIONS.requestId, { timeoutMs: OPTIONS.timeoutMs }, { kind: 'fetch', keys });
    // Of a Paxos register, merge only the value that is known to be chosen. A value that was merely accepted reaches
    // this store in a later phase, `rewriting`, which proposes every moving register's value again.
    const chosen = rows.flatMap(([key, bytes]) => reduceToChosenValue({ key, bytes }) ?? []);
    // Normally a store ignores an incoming register that may be older than a tombstone that it has garbage-collected,
    // because it could be a late message with a deleted value. The rows of gained keys cannot be, because they
    // were read after the layout change had stopped garbage collection. So they skip the check, which would make the
    // store serve them as absent until it had read them through consensus.
    const skipsTombstoneCheck = !keys.some(isInCatalog);
    await localStore.merge(chosen, /* areLost */ false, skipsTombstoneCheck);
  }
}

/**
 * Prevents this store from claiming writes of a retired (lost) store that it does not have. Such a claim
 * would make it drop those writes as already seen, if the retired store came back.
 * Say this store had the retired store's writes up to 100, but copied its gained keys from a peer that had them only
 * up to 90. For the gained keys it may lack writes 91 to 100, so its claim (`applied`) drops to 90: the lowest claim
 * that any peer had before the copy. The new claims are durable when this resolves.
 */
async function lowerClaimsOfRetired(
  { store, catalog }: Dependencies,
  claimedBefore: readonly VersionVector[],
): Promise<void> {
  if (catalog.layout.absentRetiredStores().length === 0) return;
  await updateStreamPositions(store, (view) =>
    [...store.positions.keys()].flatMap((id) => {
      const position = view.position(id);
      const lowestClaim = Math.min(...claimedBefore.map((claims) => sequenceIn(claims, id))) as Sequence;
      if (!catalog.layout.isRetiredAndAway(storeNameOf(id)) || !position || position.applied <= lowestClaim) return [];
      return [[id, { ...position, cursor: lowestClaim, applied: lowestClaim }] as const];
    }),
  );
}
