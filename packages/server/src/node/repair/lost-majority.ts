// A store that has lost data gets it back from the other replicas, in a bootstrap. If too many of them have lost data
// too, acknowledged writes may be gone, and the bootstrap would hide that: afterwards, all stores look complete. So a
// bootstrap first checks for this case, and records a *loss*, which names the stores and namespaces concerned. The
// affected strong keys are then unavailable until an operator accepts the loss (docs/internals/registers.md).
//
// A store can lack data in three ways:
// - It is *empty* if its disk was replaced or was corrupt.
// - It is *rolled back* if its disk was restored from an earlier copy.
// - It is *incomplete* if single rows have vanished from it. An operator repairs that with a bootstrap, the *refill*.
// Each peer describes its store in a *report*, which is part of its pings.

import { MeridianError } from '@meridian/core/base/errors';
import { type NamespaceId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { agreedVoters } from '@meridian/core/cluster/definitions/layout-definition';
import { areMajorityOf } from '@meridian/core/cluster/definitions/loss';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import { filterByAnyPartition } from '@meridian/core/cluster/placement/by-placement';
import type { Peer } from '../cluster/peer.ts';
import { pollUntil } from '../runtime/timing.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { isBootstrappingWithoutData } from '../store/health/readiness.ts';
import { findRolledBackStores, highestClaimsInCluster, seemsRolledBack } from './older-disks.ts';

type Dependencies = ClusterView &
  Pick<NodeContext, 'appliedSequences' | 'bootstrap' | 'clock' | 'incompleteStores' | 'losses' | 'lostKeys'>;

/** Enough for two pings and their responses over a slow link. */
const FRESH_PINGS_MS_MAX = 10_000;

/**
 * Records a loss for keys whose replicas are in one of three states:
 * - A majority is empty. Say two of three replicas get new disks: a write that only those two had acknowledged is gone.
 *   The first of the two to get here sees that the other is still empty. The other learns of the loss from the first.
 * - A majority is empty or rolled back (`recordRolledBackMajority`).
 * - No replica is complete (`recordLastCopyLost`).
 * Call this when a bootstrap has read its peers, and before it adopts their claims.
 * @throws if the result cannot be determined yet, or cannot be written; the bootstrap must then retry
 */
export async function recordLostMajority(context: Dependencies): Promise<void> {
  const { peers, losses, bootstrap } = context;
  // The stores of a new cluster are empty too, but have lost nothing. So require a sign that there was data before.
  const isEmptyAfterLoss =
    isBootstrappingWithoutData(context) &&
    (!bootstrap.isNeverBootstrapped || hadAnotherDisk(context) || (await haveVotedBefore(context)));
  if (isEmptyAfterLoss) {
    // A peer's `layout` is `undefined` until its first report.
    const peerWithoutReport = [...peers.all()].find((peer) => peers.isLive(peer) && peer.layout === undefined);
    if (peerWithoutReport) throw reportsMissingError();
    const stores = emptyStores(context);
    // Keys with a single replica are included only if the disk is new (`isNeverBootstrapped`). After corruption,
    // `LostKeys` already tracks which of those keys are lost.
    const namespaces = namespacesWhere(
      context,
      (replicas) => (replicas.length > 1 || bootstrap.isNeverBootstrapped) && areMajorityOf(stores, replicas),
    );
    if (namespaces.length > 0) await losses.recordDetectedLoss(stores, namespaces);
  }
  // `bootstrap.rollback` is set if this store is bootstrapping because its disk was, or may have been, rolled back.
  if (isEmptyAfterLoss || bootstrap.rollback) await recordRolledBackMajority(context, isEmptyAfterLoss);
  // `refillStartSequence` is set only during a refill.
  if (isBootstrappingWithoutData(context) || bootstrap.refillStartSequence !== undefined)
    await recordLastCopyLost(context);
  await losses.save();
}

/**
 * Records a loss for keys that have an incomplete replica, and no other replica that could supply the missing rows. Say
 * A is incomplete, B is empty, and C is retired and down: whichever rows have vanished from A are gone for good.
 */
async function recordLastCopyLost(context: Dependencies): Promise<void> {
  const { bootstrap, catalog, incompleteStores, losses, peers, self } = context;
  const isRefill = bootstrap.refillStartSequence !== undefined;
  const everIncomplete = incompleteStores.ids().map(storeNameOf);
  // A refill gives the store a new id, so a peer that is still bootstrapping is matched by its name.
  const lacksRows = ({ storeId, storeName, isBootstrapped }: Peer): boolean =>
    incompleteStores.has(storeId) || (!isBootstrapped && everIncomplete.includes(storeName));
  // In a refill, only this store is treated as incomplete. An incomplete peer probably has the rows that are missing
  // here, because two stores rarely lose the same rows.
  const incomplete = isRefill
    ? [self.store]
    : otherStores(context)
        .filter(lacksRows)
        .map(({ storeName }) => storeName);
  if (incomplete.length === 0) return;
  const retired = peers
    .otherStores()
    .flatMap(([name]) => (catalog.layout.isRetiredAndAway(name) && !peers.isStoreLive(name) ? name : []));
  const suspects = [...emptyStores(context), ...incomplete, ...retired];
  // A refill that trusts none of the store's rows follows a table that was emptied or restored as a whole.
  const isEveryRowSuspect = bootstrap.refillStartSequence === 0;
  const lost = namespacesWhere(context, (replicas) => {
    const names = replicas.map(({ store }) => store);
    return (
      (names.length > 1 || isEveryRowSuspect) &&
      names.some((name) => incomplete.includes(name)) &&
      names.every((name) => suspects.includes(name))
    );
  });
  if (lost.length > 0) await losses.recordDetectedLoss([...new Set(suspects)], lost);
}

/**
 * Records a loss for keys that lose their majority only when rolled-back replicas are counted along with empty ones. An
 * example is a key with one empty, one rolled-back and one intact replica.
 */
async function recordRolledBackMajority(context: Dependencies, isEmptyAfterLoss: boolean): Promise<void> {
  const { peers, losses, self } = context;
  const highestSeenSequences = highestClaimsInCluster(context);
  if (!isEmptyAfterLoss && !findRolledBackStores(context, highestSeenSequences).includes(self.store)) return;
  // Computes the loss from the empty stores, the stores known to be rolled back, and any `suspects` assumed to be.
  const lossIfRolledBack = (suspects: readonly Peer[]) => {
    const empty = emptyStores(context).filter((name) => isEmptyAfterLoss || name !== self.store);
    const stores = [
      ...new Set([
        ...empty,
        ...findRolledBackStores(context, highestSeenSequences),
        ...suspects.map((peer) => peer.storeName),
      ]),
    ];
    // If a key's only replica was rolled back, that is a loss only in a strong namespace. There the key's version would
    // go backwards, and clients use versions as fencing tokens.
    const isLost = (replicas: readonly Replica[], isStrong: boolean): boolean =>
      (replicas.length > 1 || isStrong) && areMajorityOf(stores, replicas) && !areMajorityOf(empty, replicas);
    return { stores, namespaces: stores.length > empty.length ? namespacesWhere(context, isLost) : [] };
  };
  // Start with the worst case, in which every doubtful peer is rolled back. If even that is no loss, do not wait.
  const live = otherStores(context).filter((peer) => peers.isLive(peer));
  const suspects = live.filter((peer) => !peer.isBootstrapped || seemsRolledBack(peer, highestSeenSequences));
  if (lossIfRolledBack(suspects).namespaces.length === 0) return;
  await waitForFreshReports(context, () => suspects);
  // A rolled-back peer notices its state only when a report shows it the writes that it lacks. Retry until it has.
  // Otherwise two such stores could bootstrap one after the other, and each take itself for the only one.
  const unaware = suspects.filter((peer) => seemsRolledBack(peer, highestSeenSequences));
  if (unaware.length > 0 && lossIfRolledBack(unaware).namespaces.length > 0) throw reportsMissingError();
  const lost = lossIfRolledBack([]);
  if (lost.namespaces.length > 0) await losses.recordDetectedLoss(lost.stores, lost.namespaces, /* isRollback */ true);
}

function otherStores({ peers }: Dependencies): readonly Peer[] {
  return peers.otherStores().flatMap(([name]) => peers.bestNodeOfStore(name) ?? []);
}

/** The other stores that are empty. A peer reports that as `lacksFormerData`. */
function emptyPeers(context: Dependencies): readonly Peer[] {
  return otherStores(context).filter((peer) => peer.lacksFormerData && !peer.isBootstrapped);
}

/** The empty peers, and this store, which is listed whether or not it is empty. */
function emptyStores(context: Dependencies): readonly StoreName[] {
  return [context.self.store, ...emptyPeers(context).map(({ storeName }) => storeName)];
}

/**
 * Whether the empty stores have provably had data before. A majority of the voters has agreed on the layout. So if the
 * empty stores are a majority of the voters, or of all stores, at least one of them once stored the layout.
 * Unlike `hadAnotherDisk`, this works even if no peer remembers the ids of the old disks. It waits for fresh reports,
 * because in a new cluster, a store may have finished its first bootstrap and voted since it reported itself as empty.
 */
async function haveVotedBefore(context: Dependencies): Promise<boolean> {
  const { latest } = context.catalog.layout;
  if (!latest) return false;
  const agreedStores = latest.regions.flatMap(({ stores }) => stores.map(({ name }) => name));
  const areEmptyStoresMajority = (): boolean =>
    [agreedStores, agreedVoters(latest)].some(
      (stores) => 2 * emptyStores(context).filter((name) => stores.includes(name)).length > stores.length,
    );
  if (!areEmptyStoresMajority()) return false;
  await waitForFreshReports(context, () => emptyPeers(context));
  return areEmptyStoresMajority();
}

/** Waits until each of these peers has sent a report after this call. */
async function waitForFreshReports({ clock }: Dependencies, awaitedPeers: () => readonly Peer[]): Promise<void> {
  const sinceMs = clock.monotonicMs();
  const areFresh = (): boolean => awaitedPeers().every(({ reportedAtMs }) => reportedAtMs > sinceMs);
  if (!(await pollUntil(clock, FRESH_PINGS_MS_MAX, areFresh))) throw reportsMissingError();
}

function reportsMissingError(): MeridianError {
  return new MeridianError(
    'REPLICA_UNAVAILABLE',
    'Some stores have not reported yet whether they have lost their data. Try again in a moment.',
  );
}

/**
 * Whether this disk replaces an earlier disk of the store: a peer knows an id of the store that this disk never had.
 * A disk recognizes its own former ids, because it keeps a replication position for each.
 */
function hadAnotherDisk({ peers, self, store }: Dependencies): boolean {
  const ids = [...peers.all()].flatMap(({ claims }) => [...claims.keys()]);
  return ids.some((id) => storeNameOf(id) === self.store && id !== store.id && !store.positions.has(id));
}

/** The namespaces in which `areLost` is true for the replicas of some of this store's keys. */
function namespacesWhere(
  { catalog, self }: Dependencies,
  areLost: (replicas: readonly Replica[], isStrong: boolean) => boolean,
): readonly NamespaceId[] {
  const isLost = (quorumReplicas: readonly Replica[], isStrong: boolean): boolean => {
    // During a layout change, a quorum may need both the old replicas (`layouts[0]`) and the new ones. Only the old
    // replicas are sure to have the earlier writes.
    const replicas = catalog.quorum(quorumReplicas).layouts?.[0] ?? quorumReplicas;
    return replicas.some(({ store }) => store === self.store) && areLost(replicas, isStrong);
  };
  const lost = filterByAnyPartition(catalog.retainedNamespaces(), (namespace, partition) =>
    isLost(catalog.replicasOfPartition(namespace, partition), namespace.mode === 'strong'),
  );
  const ids = lost.map(({ id }) => id);
  return isLost(catalog.voters, /* isStrong */ false) ? [CATALOG_NAMESPACE, ...ids] : ids;
}
