import { sameBytes } from '@meridian/core/base/bytes';
import { MeridianError } from '@meridian/core/base/errors';
import {
  compareKeys,
  endOfNamespace,
  type NamespaceId,
  namespaceIdOf,
  type RecordKey,
  type RegionName,
  recordKey,
  type StoreName,
} from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { filterByAnyPartition } from '@meridian/core/cluster/placement/by-placement';
import { PARTITIONS, type Partition, partitionOf } from '@meridian/core/cluster/placement/partition';
import { decodeBallots, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { compareBallots } from '@meridian/core/consensus/paxos/ballot';
import type { Call } from '@meridian/core/protocol/calls';
import type { ComparedKeyRange } from '@meridian/core/replication/digests/range-digests';
import { isReadable } from '@meridian/core/replication/stored-record';
import type { StoredRow } from '../../ports/store.ts';
import type { Peer } from '../cluster/peer.ts';
import type { Namespaces } from '../namespaces/namespaces.ts';
import { inParallel } from '../runtime/timing.ts';
import type { ComparisonService, SyncResult } from '../service/replication.ts';
import type { RequestOptions } from '../service/request.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { storesLackingRows } from '../store/losses/lacking-stores.ts';
import { fingerprintOf } from '../store/rows/fingerprint.ts';
import { smallestKeyAfter } from '../store/rows/pages.ts';
import { sendRows } from '../store/rows/send-rows.ts';
import { rethrowAsMeridianError } from '../store/store-errors.ts';
import {
  type ComparisonOptions,
  findDifferingRanges,
  findRangesThatKeepDiffering,
  scanAgain,
} from './digest-comparison.ts';
import type { MissingRows } from './missing-rows.ts';

type Dependencies = ClusterView &
  Pick<
    NodeContext,
    | 'bootstrap'
    | 'calls'
    | 'clock'
    | 'hashes'
    | 'incompleteStores'
    | 'localStore'
    | 'metrics'
    | 'missedDeletes'
    | 'placement'
    | 'storeChunks'
  >;

/** Limits of one page of a comparison. */
const PAGE = { rowsMax: 1_000, bytesMax: 4 * 1024 * 1024 };

/**
 * Before a comparison, a store in a shared database rereads some key ranges (a *spot check*), because other programs
 * may have deleted rows. Ranges that were read within this time are skipped. Otherwise the store would reread a small
 * namespace for each of the many peers that it is compared with every hour. `compareRegions`, which runs on demand,
 * passes 0 instead, and so skips no range for being recently read.
 */
const SPOT_CHECK_AGE_MS = 1_800_000;

interface Counts {
  /** The partitions in which the stores differed. */
  readonly differingPartitions: Set<number>;
  readonly comparedPartitions: Set<number>;
  /** The number of keys whose records differed between the stores. */
  differingKeys: number;
  /** The number of records that were sent to the peers and changed something there. */
  sent: number;
  received: number;
  /**
   * The number of undecided Paxos proposals of the peers that this store has not accepted, because it has promised a
   * higher ballot.
   */
  unacceptedProposals: number;
  /** How often a peer lacked records and could not confirm that its data is complete. */
  inconclusive: number;
}

/** The state of a running comparison with one other store. */
interface Run {
  readonly peer: Peer;
  readonly counts: Counts;
  readonly options: ComparisonOptions;
}

/**
 * Anti-entropy repair: compares this store with others, and merges the differences in both directions. It narrows them down in three steps.
 * Digests show which ranges of keys differ, fingerprints (short hashes of single records) show which keys differ, and only the records of
 * those keys are exchanged.
 */
export class StoreComparison implements ComparisonService {
  readonly #context: Dependencies;
  readonly #namespaces: Namespaces;
  readonly #missingRows: MissingRows;

  constructor(context: Dependencies, namespaces: Namespaces, missingRows: MissingRows) {
    this.#context = context;
    this.#namespaces = namespaces;
    this.#missingRows = missingRows;
  }

  /**
   * Compares this store with each store of one region or of all regions, over one namespace or all of
   * them. An unreachable store does not stop the comparison with the others.
   * @throws REPLICA_UNAVAILABLE with the stores that could not be reached, INVALID_PARAMETER for an unknown region, NAMESPACE_NOT_FOUND
   */
  async compareRegions(
    region: string | undefined,
    namespaceName: string | undefined,
    options: RequestOptions,
  ): Promise<SyncResult> {
    const { clock, placement, self } = this.#context;
    const startedAtMs = clock.monotonicMs();
    if (region !== undefined && !placement.region(region as RegionName)) {
      const detail =
        'The layout of this cluster has no region with this name. List the regions with "meridian layout show".';
      throw new MeridianError('INVALID_PARAMETER', detail, { region: region.slice(0, 64) });
    }
    const ids =
      namespaceName === undefined
        ? this.#context.storeChunks.namespaces()
        : [(await this.#namespaces.find(namespaceName, options)).id];
    const stores = placement
      .allStores()
      .filter(
        ({ name, region: storeRegion }) => name !== self.store && (region === undefined || storeRegion === region),
      );
    const counts = emptyCounts();
    const unreachableStores: StoreName[] = [];
    let failure: unknown;
    for (const { name } of stores) {
      try {
        await this.#compareStore(name, ids, counts, { ...options, spotCheckAgeMs: 0 });
      } catch (error) {
        if (isUnreachable(error)) unreachableStores.push(name);
        else failure ??= error;
      }
    }
    if (failure !== undefined) throw failure;
    if (unreachableStores.length > 0) throw unreachableStoresError(unreachableStores);
    const incompleteStores = storesLackingRows(this.#context).filter(
      (name) => name === self.store || stores.some((store) => store.name === name),
    );
    return {
      ...(incompleteStores.length > 0 && { incompleteStores }),
      partitionsCompared: counts.comparedPartitions.size,
      partitionsDifferent: counts.differingPartitions.size,
      recordsSent: counts.sent,
      recordsReceived: counts.received,
      tookMs: Math.round(clock.monotonicMs() - startedAtMs),
    };
  }

  /**
   * Runs anti-entropy repair of all namespaces with one store. Set `mayRecheck` if nothing waits for the result. Ranges whose digests differ
   * are then checked again after a pause, because most differences are only writes in flight. @throws REPLICA_UNAVAILABLE
   */
  async compareWith(store: StoreName, options: RequestOptions, mayRecheck: boolean): Promise<void> {
    const { missedDeletes, peers, storeChunks } = this.#context;
    const [counts, missedDeletesBefore] = [emptyCounts(), missedDeletes.state];
    const wasBootstrapped = peers.bestNodeOfStore(store)?.isBootstrapped;
    await this.#compareStore(
      store,
      storeChunks.namespaces(),
      counts,
      { ...options, spotCheckAgeMs: SPOT_CHECK_AGE_MS },
      mayRecheck,
    );
    // A *witness* is a store that may have garbage-collected tombstones which this store never saw. A conclusive
    // comparison has applied those deletes here, so the peer stops being a witness.
    if (wasBootstrapped && counts.inconclusive === 0) await missedDeletes.removeWitness(store, missedDeletesBefore);
  }

  /**
   * Compares the eventual namespaces with one store, and returns whether that store could confirm that its data is complete.
   * @throws REPLICA_UNAVAILABLE
   */
  async compareEventualWith(store: StoreName, options: RequestOptions): Promise<boolean> {
    const eventual = this.#context.catalog.retainedNamespaces().filter(({ mode }) => mode === 'eventual');
    const ids = eventual.map(({ id }) => id);
    const counts = emptyCounts();
    await this.#compareStore(store, ids, counts, options);
    return counts.inconclusive === 0;
  }

  /**
   * Compares one strong namespace. Returns whether this store then knows every proposal that the peer's
   * store had accepted before, or a later proposal.
   * @throws CallFailed, MeridianError
   */
  async syncRegistersWith(peer: Peer, id: NamespaceId, options: RequestOptions): Promise<boolean> {
    const counts = emptyCounts();
    await this.#compareNamespace({ peer, counts, options }, id, /* mayRecheck */ true);
    return counts.unacceptedProposals === 0;
  }

  /** Compares the namespaces `ids` with one store. With `mayRecheck`, writes in flight get time to replicate before keys are compared. */
  async #compareStore(
    store: StoreName,
    ids: readonly NamespaceId[],
    counts: Counts,
    options: ComparisonOptions,
    mayRecheck = false,
  ): Promise<void> {
    const { peers, metrics } = this.#context;
    const peer = peers.bestNodeOfStore(store);
    if (!peer || !peers.isLive(peer)) throw unreachableStoresError([store]);
    const { sent, received } = counts;
    try {
      for (const id of this.#filterSharedNamespaces(ids, peer))
        await this.#compareNamespace({ peer, counts, options }, id, mayRecheck);
    } catch (error) {
      throw error instanceof MeridianError ? error : noResponseError(peer);
    }
    metrics.recordsRepaired += counts.sent + counts.received - sent - received;
    metrics.comparisons += 1;
  }

  /**
   * Filters out the namespaces in which the peer and this store share no partition. `#compareNamespace` would skip them
   * too, but its check is slow enough to block the node if there are many. All stores share `CATALOG_NAMESPACE`, the
   * internal namespace that holds the catalog.
   */
  #filterSharedNamespaces(ids: readonly NamespaceId[], { storeName }: Peer): readonly NamespaceId[] {
    const { catalog, self } = this.#context;
    const shared = filterByAnyPartition(catalog.retainedNamespaces(), (namespace, partition) =>
      [self.store, storeName].every((store) => catalog.isPartitionHeldBy(store, namespace, partition)),
    );
    const sharedIds = new Set([CATALOG_NAMESPACE, ...shared.map(({ id }) => id)]);
    return ids.filter((id) => sharedIds.has(id));
  }

  async #compareNamespace(run: Run, id: NamespaceId, mayRecheck: boolean): Promise<void> {
    const { peer, counts, options } = run;
    // Skip the namespace if none of its partitions has both stores as replicas, because a store that is
    // not a replica must not see its keys.
    if (this.#countSharedPartitions(run, id) === 0) return;
    const whole = { after: recordKey(id, ''), upTo: endOfNamespace(id) };
    const differing = mayRecheck
      ? findRangesThatKeepDiffering(this.#context, peer, whole, options)
      : findDifferingRanges(this.#context, peer, whole, options);
    for await (const range of differing) {
      const keysBefore = counts.differingKeys;
      await this.#compareKeys(run, range);
      // The digests differed but no key did, so a cached digest is out of date.
      if (counts.differingKeys === keysBefore) scanAgain(this.#context, range);
    }
  }

  async #compareKeys(run: Run, range: ComparedKeyRange): Promise<void> {
    const { store, calls } = this.#context;
    const { requestId, timeoutMs } = run.options;
    // The range excludes the key `after` and includes `upTo`.
    const to = range.upTo === endOfNamespace(namespaceIdOf(range.after)) ? range.upTo : smallestKeyAfter(range.upTo);
    for (let from: RecordKey | undefined = smallestKeyAfter(range.after); from !== undefined;) {
      const call: Call<'scan'> = { kind: 'scan', from, to, ...PAGE, isFingerprints: true };
      const { rows: theirRows, isComplete } = await calls.call(run.peer.node, requestId, { timeoutMs }, call);
      const [theirLastKey] = theirRows.at(-1) ?? [];
      const localRows = await store.scan(from, to, PAGE).catch(rethrowAsMeridianError);
      // The two pages may end at different keys. Compare only up to the earlier end, and continue from there.
      const boundary = lowerKey(
        localRows.isComplete ? undefined : localRows.rows.at(-1)?.key,
        isComplete ? undefined : theirLastKey,
      );
      const isWithin = (key: RecordKey): boolean => boundary === undefined || compareKeys(key, boundary) <= 0;
      const peerFingerprints = new Map(theirRows.filter(([key]) => isWithin(key)));
      const rows = localRows.rows.filter(({ key }) => isWithin(key));
      await this.#exchange(run, rows, peerFingerprints);
      from = boundary && smallestKeyAfter(boundary);
    }
  }

  /** Counts the partitions of the namespace that both stores hold, and adds them to `comparedPartitions`. */
  #countSharedPartitions({ peer, counts }: Run, id: NamespaceId): number {
    const { catalog, self } = this.#context;
    const namespace = catalog.byId(id);
    let shared = 0;
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const isShared =
        !namespace || namespace === 'dropped'
          ? id === CATALOG_NAMESPACE
          : catalog.isPartitionHeldBy(self.store, namespace, partition as Partition) &&
            catalog.isPartitionHeldBy(peer.storeName, namespace, partition as Partition);
      if (!isShared) continue;
      counts.comparedPartitions.add(partition);
      shared += 1;
    }
    return shared;
  }

  /** Fetches the records that differ, merges them here, and sends the result back. */
  async #exchange(
    { peer, counts, options }: Run,
    localRows: readonly StoredRow[],
    peerFingerprints: Map<RecordKey, Uint8Array>,
  ): Promise<void> {
    const { bootstrap, catalog, calls, localStore, hashes } = this.#context;
    const toSend: RecordKey[] = [];
    const toFetch: RecordKey[] = [];
    const missingAtPeer: RecordKey[] = [];
    for (const { key, record } of localRows) {
      const fingerprint = peerFingerprints.get(key);
      peerFingerprints.delete(key);
      if (!catalog.isHeldBy(peer.storeName, key)) continue;
      if (fingerprint && sameBytes(fingerprint, fingerprintOf(record, hashes))) continue;
      // Skip a corrupt record. `CorruptRecords` replaces it, and it must not block the comparison of other keys.
      if (!isReadable(record)) continue;
      if (fingerprint) toFetch.push(key);
      (fingerprint ? toSend : missingAtPeer).push(key);
    }
    // The peer's rows of keys that it does not hold are old copies.
    for (const key of peerFingerprints.keys())
      if (catalog.isHeldHere(key) && catalog.isHeldBy(peer.storeName, key)) toFetch.push(key);
    // A key that the peer lacks may be new to it, or deleted and garbage-collected there. `MissingRows` decides.
    const checked = await this.#missingRows.onMissingAtPeer(peer, missingAtPeer, options);
    toSend.push(...checked.toSend);
    if (!checked.isConclusive) counts.inconclusive += 1;
    counts.differingKeys += missingAtPeer.length + toSend.length + toFetch.length;
    for (const key of [...toSend, ...toFetch]) {
      const namespace = catalog.byId(namespaceIdOf(key));
      counts.differingPartitions.add(
        partitionOf(hashes.text, key, namespace === 'dropped' ? undefined : namespace?.partitionBy),
      );
    }
    let fetched = new Map<RecordKey, Uint8Array>();
    if (toFetch.length > 0) {
      const { requestId, timeoutMs } = options;
      const mayHaveDeletedKeys = !peer.isBootstrapped;
      const rows = await calls.call(peer.node, requestId, { timeoutMs }, { kind: 'fetch', keys: toFetch });
      // A bootstrapping peer may still have values that were deleted. At the end of its own bootstrap, this store may
      // have made its last check for them, and does not know yet which keys its peers have garbage-collected.
      if (mayHaveDeletedKeys && bootstrap.isEnding)
        throw new MeridianError(
          'REPLICA_UNAVAILABLE',
          `This store and ${peer.storeName} are both still copying their data, and are compared afterwards.`,
          { stores: [peer.storeName] },
        );
      const { changed } = await localStore.merge(rows.map(([key, bytes]) => ({ key, bytes })));
      counts.received += changed.length;
      fetched = new Map(rows);
      const changedKeys = new Set(changed.map(({ key }) => key));
      // Only keys that this store lacked remain in `peerFingerprints`. If the merge dropped such a row as already seen,
      // either the key was deleted, or this store has lost the row.
      await this.#missingRows.onMissingHere(
        peer,
        rows.filter(([key]) => peerFingerprints.has(key) && !changedKeys.has(key)),
        options,
      );
      // Count the peer's undecided Paxos proposals that this store has still not accepted after the merge.
      const undecided = rows.filter(([, bytes]) => isUndecided(bytes));
      const localRegisters = undecided.length > 0 ? await localStore.readAllBytes(undecided.map(([key]) => key)) : [];
      counts.unacceptedProposals += undecided.filter(([, bytes], at) =>
        hasAcceptedLess(localRegisters[at], bytes),
      ).length;
    }
    // Send nothing to a peer that is bootstrapping, because its replication streams bring it all rows.
    const found = peer.isBootstrapped ? await localStore.readAllBytes(toSend) : [];
    const rows = toSend.flatMap((key, at) =>
      found[at] && differsFromPeer(found[at], fetched.get(key)) ? { key, bytes: found[at] } : [],
    );
    counts.sent += (await sendRows(calls, peer.node, rows, options)).applied;
  }
}

/** The timeout of each call that `compareInBootstrap` makes. */
const BOOTSTRAP_CALL_TIMEOUT_MS = 10_000;
/**
 * How many peers are compared concurrently. These comparisons mostly wait for round trips, and the
 * store cannot vote until all have finished.
 */
const CONCURRENT_PEERS = 8;

/**
 * Prevents deleted keys from being resurrected when a store that already had data is bootstrapped again. Its old data may include
 * records that the peers have garbage-collected since. An anti-entropy comparison with each live, fully bootstrapped peer removes
 * them here too. It covers only the eventual namespaces. The remaining peers are recorded as witnesses (see
 * `compareWith`), so that they are compared as soon as possible.
 */
export async function compareInBootstrap(
  context: Dependencies & Pick<NodeContext, 'appliedSequences'>,
  comparison: StoreComparison,
): Promise<void> {
  const { appliedSequences, missedDeletes, peers } = context;
  const unchecked: StoreName[] = [];
  const options = { requestId: 'fill', level: 'eventual', timeoutMs: BOOTSTRAP_CALL_TIMEOUT_MS } as const;
  await inParallel(peers.otherStores(), CONCURRENT_PEERS, async ([store]) => {
    const peer = peers.bestNodeOfStore(store);
    const isChecked =
      peer?.isBootstrapped && peers.isLive(peer) && (await comparison.compareEventualWith(store, options));
    if (!isChecked) unchecked.push(store);
  });
  const { mayHaveMissedDeletes, refillStartSequence } = context.bootstrap;
  if (unchecked.length > 0 && (mayHaveMissedDeletes || refillStartSequence === 0))
    await missedDeletes.addWitnesses(unchecked, appliedSequences.claimsIncludingOwn());
}

/**
 * Whether the row is worth sending to the peer. A row that was merged from the peer's row is often
 * identical to it, and need not be sent back.
 */
function differsFromPeer(localRow: Uint8Array, peerRow: Uint8Array | undefined): boolean {
  return !peerRow || !sameBytes(localRow, peerRow);
}

function isUndecided(row: Uint8Array): boolean {
  if (!isRegisterBytes(row)) return false;
  const { accepted, committed } = decodeBallots(row);
  return accepted !== committed;
}

/** Whether the peer's register has accepted a higher ballot than the local one. */
function hasAcceptedLess(localRow: Uint8Array | undefined, peerRow: Uint8Array): boolean {
  const [localBallot, peerBallot] = [localRow, peerRow].map((row) => row && decodeBallots(row).accepted);
  return peerBallot !== undefined && (!localBallot || compareBallots(localBallot, peerBallot) < 0);
}

function emptyCounts(): Counts {
  return {
    differingPartitions: new Set(),
    comparedPartitions: new Set(),
    differingKeys: 0,
    sent: 0,
    received: 0,
    unacceptedProposals: 0,
    inconclusive: 0,
  };
}

function isUnreachable(error: unknown): boolean {
  return error instanceof MeridianError && (error.code === 'REPLICA_UNAVAILABLE' || error.code === 'SHUTTING_DOWN');
}

function unreachableStoresError(stores: readonly StoreName[]): MeridianError {
  return new MeridianError(
    'REPLICA_UNAVAILABLE',
    `These stores cannot be reached: ${stores.join(', ')}. The other stores were compared and repaired. Try again later.`,
    { stores },
  );
}

function noResponseError({ node }: Peer): MeridianError {
  const detail = `The node ${node} did not respond. Repairs made so far are kept. Try again later.`;
  return new MeridianError('REPLICA_UNAVAILABLE', detail, { node });
}

function lowerKey(left: RecordKey | undefined, right: RecordKey | undefined): RecordKey | undefined {
  if (left === undefined || right === undefined) return left ?? right;
  return compareKeys(left, right) <= 0 ? left : right;
}
