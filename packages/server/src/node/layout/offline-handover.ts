// In an offline change, all stores bootstrap from each other at once, and merge whatever they get. No store can then
// tell another that a row is of a deleted key. So each store first checks the rows that it cannot trust, and only then
// supplies any. These are the old copies of a store that was not clean, and all rows of a store that was out of the
// layout and returns with its disk.
//
// The judges are the key's replicas in the agreed layout, which the change replaces. Their rows are still as they were
// under that layout, because nothing is erased before the new layout is agreed.

import { MeridianError } from '@meridian/core/base/errors';
import type { RecordKey, StoreName } from '@meridian/core/base/ids';
import { memberSince, type PlacedRegion } from '@meridian/core/cluster/placement/layout';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { EXTRA } from '@meridian/core/protocol/extra-fields';
import type { StoredRow } from '../../ports/store.ts';
import type { Peer } from '../cluster/peer.ts';
import type { Absence, AbsentRecords } from '../eventual/absent-records.ts';
import { type RegisterRemovalSources, removeRegistersBelowPeerFloors } from '../gc/gc.ts';
import type { LinkOwner } from '../replication/link-owner.ts';
import { FULL_SCAN_BEHIND_AFTER_MS, Job, type PassResult } from '../runtime/job.ts';
import { fingerprintOfRegions } from '../store/catalog/layout-fingerprint.ts';
import type { NodeContext } from '../store/context.ts';
import { scanNamespacePages } from '../store/rows/pages.ts';
import { placementTableOf } from './offline-change.ts';
import type { LayoutPropagation } from './rebalance/layout-propagation.ts';

type Dependencies = RegisterRemovalSources &
  Pick<NodeContext, 'clock' | 'hashes' | 'log' | 'oldCopies' | 'placement' | 'status'>;

interface Collaborators {
  readonly absentRecords: AbsentRecords;
  readonly linkOwner: LinkOwner;
  readonly propagation: Pick<LayoutPropagation, 'exchangeLayoutWith'>;
  /** Requests the replication streams of all other stores again. */
  readonly followAllAgain: () => void;
}

const TASK = 'handover';
const PAGE = { rowsMax: 1_000, bytesMax: 4 * 1024 * 1024 };
const OPTIONS = { requestId: 'layout', level: 'eventual', timeoutMs: 10_000 } as const;

/** Checks this store's rows at the start of an offline change, and removes those of deleted keys. */
export class OfflineHandover {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
    const { oldCopies } = context;
    this.job = new Job(context, {
      name: 'offline-handover',
      isDue: () =>
        (oldCopies.isCheckPending || oldCopies.remembersFinishedChange) &&
        context.status.mayReplicate &&
        collaborators.linkOwner.isTaskAssignedHere(TASK),
      pass: () => (oldCopies.isCheckPending ? this.#check() : oldCopies.forgetFinishedChange()),
      behindAfterMs: FULL_SCAN_BEHIND_AFTER_MS,
    });
  }

  async #check(): Promise<PassResult> {
    const { catalog, oldCopies, peers } = this.#context;
    // This ends the streams that the store had requested before it learned of the change.
    this.#collaborators.followAllAgain();
    await this.#restartOutdatedBootstrap();
    // A store that has missed a layout cannot know that by itself. If its old file is installed again, it even takes
    // itself for bootstrapped. So no store copies from another before both have the newer of their agreed layouts.
    const reached = peers.otherStores().flatMap(([name]) => this.#liveNodeOf(name) ?? []);
    await Promise.all(reached.map(({ node }) => this.#collaborators.propagation.exchangeLayoutWith(node)));
    // The bootstrap would wait for these stores too, and reports them.
    const isMissing = (name: StoreName): boolean =>
      !reached.some(({ storeName }) => storeName === name) && !catalog.layout.isRetiredAndAway(name);
    if (peers.otherStores().some(([name]) => isMissing(name))) return { isUnfinished: true };
    const [change, agreed] = [oldCopies.offlineChange, catalog.layout.latest];
    if (change === undefined || !agreed) return {};
    await this.#removeDeleted(agreed.regions);
    await oldCopies.recordChecked(change);
    this.#collaborators.followAllAgain();
    return {};
  }

  /** A node starts a bootstrap by itself only if it was bootstrapped under another file. */
  async #restartOutdatedBootstrap(): Promise<void> {
    const { bootstrap, oldCopies, placement } = this.#context;
    if (bootstrap.isBootstrapped()) {
      await oldCopies.recordFormerLayout(placement.layout.regions);
      await bootstrap.restart('it has missed a layout');
    } else if (oldCopies.isCopyingForOfflineChange) {
      await bootstrap.restart('the layout has changed again', undefined, bootstrap.refillStartSequence);
      await oldCopies.recordChecked('');
    }
  }

  /** Only a ping shows whether a peer has the same cluster file. */
  #liveNodeOf(store: StoreName): Peer | undefined {
    const { peers } = this.#context;
    const peer = peers.bestNodeOfStore(store);
    return peer?.layout && peers.isLive(peer) ? peer : undefined;
  }

  async #removeDeleted(agreedRegions: readonly PlacedRegion[]): Promise<void> {
    const { catalog, clock, hashes, losses, oldCopies, self, store } = this.#context;
    const { formerLayout } = oldCopies;
    // Without a former layout, it is unknown which rows may be the only copies.
    if (!formerLayout) return;
    const fingerprint = fingerprintOfRegions(agreedRegions, hashes);
    const hasMissedLayout = fingerprintOfRegions(formerLayout, hashes) !== fingerprint;
    const agreed = placementTableOf(this.#context, agreedRegions);
    const former = hasMissedLayout ? placementTableOf(this.#context, formerLayout) : agreed;
    const hasStayed = (name: StoreName): boolean =>
      joinedIn(formerLayout, name) === joinedIn(agreedRegions, name) && !catalog.layout.isRetiredAndAway(name);
    for (const namespace of catalog.retainedNamespaces()) {
      // The replicas may lack a key because of the loss.
      if (losses.unaccepted.some(({ namespaces }) => namespaces.includes(namespace.id))) continue;
      const replicasIn = (table: PlacementTable, key: RecordKey): readonly StoreName[] =>
        table.replicas(namespace.placement, catalog.partitionIn(namespace, key)).map((replica) => replica.store);
      // If all former replicas of a key left with this store, the others lack the key because they never got it.
      const isSuspect = ({ key }: StoredRow): boolean =>
        hasMissedLayout
          ? replicasIn(former, key).some((name) => name !== self.store && hasStayed(name))
          : !replicasIn(agreed, key).includes(self.store);
      for await (const rows of scanNamespacePages(store, namespace.id, PAGE, clock))
        await this.#checkPage(namespace, rows.filter(isSuspect), (key) => replicasIn(agreed, key), fingerprint);
    }
  }

  /** Removes the rows that every replica lacks, if one of those replicas can prove that it has removed them. */
  async #checkPage(
    { id, mode }: Namespace,
    rows: readonly StoredRow[],
    replicasOf: (key: RecordKey) => readonly StoreName[],
    fingerprint: number,
  ): Promise<void> {
    const { absentRecords } = this.#collaborators;
    const absentFrom = new Map(rows.map(({ key }) => [key, new Set<StoreName>()]));
    const proofs: Absence[] = [];
    for (const [name] of this.#context.peers.otherStores()) {
      const keys = [...absentFrom.keys()].filter((key) => replicasOf(key).includes(name));
      if (keys.length === 0 || this.#context.catalog.layout.isRetiredAndAway(name)) continue;
      const peer = this.#liveNodeOf(name);
      if (!peer) throw new MeridianError('REPLICA_UNAVAILABLE', `The store ${name} cannot be reached.`);
      const absence = await absentRecords.queryAbsentKeys(peer, keys, OPTIONS, [[EXTRA.formerLayout, fingerprint]]);
      const absent = new Set(absence.keys);
      const isProof = absence.claims.size > 0 && !this.#context.incompleteStores.has(absence.id);
      for (const key of keys)
        if (!absent.has(key)) absentFrom.delete(key);
        else if (isProof) absentFrom.get(key)?.add(name);
      if (isProof) proofs.push(absence);
    }
    if (mode === 'strong') return removeRegistersBelowPeerFloors(this.#context, id, rows, absentFrom);
    for (const { keys, claims } of proofs)
      await absentRecords.remove(
        keys.filter((key) => absentFrom.has(key)),
        claims,
      );
  }
}

/** The revision since which a layout has had the store, or `undefined` if it lacks the store. */
function joinedIn(regions: readonly PlacedRegion[], name: StoreName): number | undefined {
  return regions.flatMap(({ stores, formerStores }) =>
    stores.filter((store) => store.name === name).map((store) => memberSince(store, formerStores)),
  )[0];
}
