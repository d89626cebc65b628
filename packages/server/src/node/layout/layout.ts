// The entry file of layout/: the layout that the nodes agree on, retired stores, and rebalancing.
// Other directories import only this file.
//
// Rebalancing takes the running cluster from one layout to another, in phases that are numbered by an `epoch`. Each
// phase starts once all stores have finished their work for the previous one. A `RunningLayout` describes such a
// change: the old layout, the new layout and the current phase. docs/internals/placement.md explains the phases.

import { withWishForBalance } from '@meridian/core/cluster/definitions/first-voters';
import { LAYOUT_DEFINITION_NAME, type RunningLayout } from '@meridian/core/cluster/definitions/layout-definition';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { nodesIn } from '@meridian/core/cluster/placement/file-nodes';
import { layoutFingerprint } from '@meridian/core/cluster/placement/layout';
import type { Transport } from '../../ports/transport.ts';
import type { CurrentPlacement } from '../cluster/current-placement.ts';
import type { Peer } from '../cluster/peer.ts';
import type { AbsentRecords } from '../eventual/absent-records.ts';
import type { DefaultNamespace } from '../namespaces/default-namespace.ts';
import { DefinitionRegisters } from '../namespaces/definition-registers.ts';
import type { Replication } from '../replication/replication.ts';
import type { BackgroundTask } from '../runtime/background-task.ts';
import { DEPARTURE_MS_MIN } from '../runtime/limits.ts';
import { inBackground } from '../runtime/timing.ts';
import type { LayoutService } from '../service/layout.ts';
import type { NodeContext } from '../store/context.ts';
import type { Strong } from '../strong/strong.ts';
import { clusterIdJob } from './cluster-id.ts';
import { FirstLayout } from './first-layout.ts';
import { firstVotersJob } from './first-voters.ts';
import { LayoutAgreement } from './layout-agreement.ts';
import { oldCopyRemovalJob } from './old-copy-removal.ts';
import { CatchUpBarrier } from './rebalance/catch-up-barrier.ts';
import { deleteMovedRows } from './rebalance/cleaning.ts';
import { copiedHere } from './rebalance/copied-data.ts';
import { DepartedNodes } from './rebalance/departed-nodes.ts';
import { GainedKeys } from './rebalance/gained-keys.ts';
import { LayoutChanges } from './rebalance/layout-changes.ts';
import { LayoutConnections } from './rebalance/layout-connections.ts';
import { LayoutPropagation } from './rebalance/layout-propagation.ts';
import { LayoutRequests } from './rebalance/layout-requests.ts';
import { LeftoverBytes } from './rebalance/leftover-bytes.ts';
import { PhaseTimer } from './rebalance/phase-timer.ts';
import { rewriteMovedRegisters } from './rebalance/rewriting.ts';
import { StorePhaseRunner } from './rebalance/store-phase-runner.ts';
import { cancelIfStranding } from './rebalance/stranded-check.ts';
import { ReturnedStore } from './returned-store.ts';

// These are needed before `buildLayout` can run. `ensureStoreOfCluster` rejects or adopts a store of another
// cluster. `buildStrandingGuard` makes Paxos acceptors reject a namespace that a running layout change would *strand*:
// leave without replicas.
export { ensureStoreOfCluster } from './former-cluster.ts';
export { buildStrandingGuard } from './stranded-namespaces.ts';

const LAYOUT_KEY = definitionKey(LAYOUT_DEFINITION_NAME);
/**
 * How long a layout change waits for watermarks. That of a strong namespace lags by 10 to 18 seconds, but does not
 * advance at all while a store is retired.
 */
const WATERMARK_WAIT_MS_MAX = 20_000;

type Dependencies = Pick<
  NodeContext,
  // The store, and the keys that it holds.
  | (
      | 'appliedSequences'
      | 'waitUntilWritable'
      | 'bootstrap'
      | 'incompleteStores'
      | 'localStore'
      | 'losses'
      | 'lostKeys'
      | 'oldCopies'
      | 'store'
      | 'storeChunks'
    )
  // The cluster.
  | ('self' | 'catalog' | 'placement' | 'layoutFingerprint' | 'isFileDifferent' | 'peers' | 'calls' | 'membership')
  // The process.
  | ('clock' | 'clusterClock' | 'lifecycle' | 'hashes' | 'log' | 'emptyStart' | 'status')
>;

interface Collaborators {
  /** The node context's placement, which only this subsystem changes. */
  readonly placement: CurrentPlacement;
  readonly transport: Transport;
  readonly strong: Pick<Strong, 'proposer' | 'learner' | 'unfinishedProposals' | 'grants' | 'knownStores'>;
  readonly replication: Pick<Replication, 'sender' | 'receiver' | 'identity' | 'linkOwner'>;
  readonly absentRecords: AbsentRecords;
  readonly definitions: DefinitionRegisters;
  readonly defaultNamespace: DefaultNamespace;
  /** See `NodeOptions`. */
  readonly keepsAllVoters: boolean | undefined;
  /** Whether watchers that read this store could not yet move to the new replicas. */
  readonly awaitsWatermark: () => boolean;
  /** Called whenever the placement has changed, with the peers that have left the layout. */
  readonly onSwitch: (departedPeers: readonly Peer[]) => void;
}

export interface LayoutManager {
  /** The layout that is in force until the first online change. */
  readonly first: Pick<FirstLayout, 'start' | 'adopt' | 'save'>;
  /** Handles operators' layout requests, and moves of a namespace to other regions. */
  readonly requests: LayoutService & Pick<LayoutRequests, 'move' | 'status'>;
  /** Starts a layout change, and advances it through its phases. */
  readonly changes: Pick<LayoutChanges, 'apply' | 'progress'>;
  readonly agreement: Pick<LayoutAgreement, 'differingNodes'>;
  /** Compares a peer's layout phase with this node's, and updates whichever node is behind. */
  readonly propagation: Pick<LayoutPropagation, 'comparePhase' | 'sendLayoutTo' | 'fetchLayoutFrom'>;
  /** Whether this store may still lack a key that a layout change is moving to it. */
  readonly gainedKeys: Pick<GainedKeys, 'mayLack'>;
  /** Erases the bytes of deleted records from the store's files. */
  readonly leftoverBytes: Pick<LeftoverBytes, 'eraseNow'>;
  /** How many keys and bytes this store has received in the running layout change. */
  copiedHere(): ReturnType<typeof copiedHere>;
  /** Switches the node to a new layout phase. */
  switchToPhase(running: RunningLayout): void;
  /**
   * `news` sends the layout to nodes that are behind. `rebalancing` does this store's work in each phase, and `phases`
   * advances the cluster to the next phase. `wiring/background-tasks.ts` describes the others, and orders all of them.
   */
  readonly tasks: Readonly<
    Record<
      | 'leftoverBytes'
      | 'first'
      | 'oldCopies'
      | 'agreement'
      | 'clusterId'
      | 'firstVoters'
      | 'storeReturn'
      | 'news'
      | 'connections'
      | 'departedNodes'
      | 'rebalancing'
      | 'phases',
      BackgroundTask
    >
  >;
}

export function buildLayout(context: Dependencies, collaborators: Collaborators): LayoutManager {
  const { bootstrap, catalog, lifecycle, log, peers, self, storeChunks } = context;
  const { placement, definitions, absentRecords } = collaborators;
  const { proposer, learner, unfinishedProposals, grants, knownStores } = collaborators.strong;
  const { sender, receiver, identity, linkOwner } = collaborators.replication;
  const agreement = new LayoutAgreement(
    context,
    new DefinitionRegisters(context, proposer),
    collaborators.defaultNamespace,
    collaborators.keepsAllVoters ? undefined : withWishForBalance,
  );
  // Requests the replication streams of all other stores again.
  const followAllAgain = () => receiver.followAllAgain();
  const returnedStore = new ReturnedStore(context, { identity, agreement, linkOwner, followAllAgain });
  const caughtUp = new CatchUpBarrier(context);
  const gainedKeys = new GainedKeys(context, absentRecords);
  const leftoverBytes = new LeftoverBytes(context);
  const changes = new LayoutChanges(context, agreement);
  const propagation = new LayoutPropagation(context);
  const departedNodes = new DepartedNodes(context, collaborators.transport);
  const connections = new LayoutConnections(context, departedNodes, propagation);
  /** `mustBootstrap`: what the store has copied so far was chosen by another layout. */
  const usePlacement = (mustBootstrap: boolean): readonly Peer[] => {
    catalog.switchPlacement(placement.change);
    storeChunks.onLayoutChange();
    proposer.onLayoutChange();
    if (lifecycle.isStarted) {
      // Register the stores that are new in the layout, and so have no peer yet, with the replication sender.
      sender.onJoined(placement.allStores().flatMap(({ name }) => (peers.bestNodeOfStore(name) ? [] : name)));
      if (mustBootstrap && placement.regionOfStore(self.store) !== undefined)
        inBackground(log, 'bootstrapping', bootstrap.restart('the cluster has another layout').then(followAllAgain));
    }
    return peers.updateNodes(nodesIn(placement.layout.regions), self.node);
  };
  const first = new FirstLayout(context, placement, () => {
    bootstrap.fingerprint = layoutFingerprint(placement.layout);
    const departedPeers = usePlacement(!bootstrap.isBootstrapped());
    connections.followFirstLayout();
    collaborators.onSwitch(departedPeers);
  });
  const clean = () => context.oldCopies.cleanWith(() => deleteMovedRows(context, leftoverBytes));
  const timer = new PhaseTimer(context.clock);
  const storeSteps = new StorePhaseRunner(context, {
    linkOwner,
    identity,
    // This store's work in each phase. Each function resolves to whether the work is done.
    // - `announced`: cancels the change if it would strand a namespace.
    // - `copying`: copies the keys that this store gains from their old replicas.
    // - `both`: waits until watchers can move to the new replicas.
    // - `rewriting`: merges the other stores' earlier writes, and proposes moved strong keys to their new replicas.
    // - `switched` (only the new replicas form quorums now): merges the other stores' earlier writes again. Also waits
    //   until this store's own Paxos proposals for moved keys are finished at the new replicas (`hasHandedOver`).
    // - `cleaning`: gives clients time to leave the departing nodes, and deletes the keys that have moved to other stores.
    workByPhase: {
      // First wait for the read leases (`grants`) to expire. They let nodes read strong keys locally, and were granted
      // by majorities of the old layout.
      announced: (running) =>
        grants.haveLeasesExpiredBefore(running.epoch)
          ? cancelIfStranding(context, agreement, definitions, running)
          : Promise.resolve(false),
      copying: async (running) => bootstrap.isBootstrapped() && (await gainedKeys.copy(running)),
      both: ({ epoch }) =>
        Promise.resolve(timer.elapsedMsIn(epoch) >= WATERMARK_WAIT_MS_MAX || !collaborators.awaitsWatermark()),
      rewriting: async ({ epoch }) => {
        if (!caughtUp.isCaughtUpSince(epoch)) return false;
        await rewriteMovedRegisters(context, proposer);
        return true;
      },
      switched: ({ epoch }) => Promise.resolve(caughtUp.isCaughtUpSince(epoch) && unfinishedProposals.hasHandedOver),
      cleaning: async ({ epoch }) => {
        // Only now is it certain that every departing node reports its departure, because a rollback may begin with the
        // previous phase. All stores wait, because a departing node of a shared store may not be the one that runs this.
        if (catalog.layoutChange?.removedNodes.size && timer.elapsedMsIn(epoch) < DEPARTURE_MS_MIN) return false;
        await clean();
        return true;
      },
    },
    saveChosenLayout: () => {
      // Flag the layout's row on disk as chosen by Paxos right away. The flag is normally written some seconds later,
      // which would delay every phase.
      const saving = learner.writeFlagNow(LAYOUT_KEY);
      if (saving) inBackground(log, 'saving the layout', saving);
    },
  });
  return {
    requests: new LayoutRequests(context, agreement, changes, knownStores, definitions),
    changes,
    agreement,
    propagation,
    gainedKeys,
    leftoverBytes,
    first,
    copiedHere: () => copiedHere(context),
    switchToPhase(running) {
      placement.adoptLayout(running);
      bootstrap.followRunningLayout();
      const departedPeers = usePlacement(bootstrap.isOutdated);
      connections.follow(running);
      collaborators.onSwitch(departedPeers);
    },
    tasks: {
      leftoverBytes: leftoverBytes.job,
      first: first.job,
      oldCopies: oldCopyRemovalJob(context, linkOwner, clean),
      agreement: agreement.job,
      clusterId: clusterIdJob(context, agreement),
      firstVoters: firstVotersJob(context, changes),
      storeReturn: returnedStore.job,
      news: propagation,
      connections,
      departedNodes,
      rebalancing: storeSteps.job,
      phases: changes.job,
    },
  };
}
