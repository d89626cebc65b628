import { MeridianError } from '@meridian/core/base/errors';
import type { NamespaceId, StoreName } from '@meridian/core/base/ids';
import {
  agreedVoters,
  effectivePlacement,
  type LayoutDefinition,
  withChangeCancelled,
  withChangeStarted,
  withNextPhase,
  withPause,
} from '@meridian/core/cluster/definitions/layout-definition';
import { isSamePlacement, type LayoutRegion, type Placement } from '@meridian/core/cluster/placement/layout';
import type { LayoutPhase } from '@meridian/core/cluster/placement/layout-phases';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { findNewStoreProblems } from '@meridian/core/cluster/placement/plan/new-stores-check';
import type { DataSize } from '@meridian/core/cluster/placement/plan/placement-groups';
import { findRegionProblem, findStoreHistoryProblems } from '@meridian/core/cluster/placement/plan/ring-history-check';
import { isPlacedWithin, residencyError } from '@meridian/core/cluster/placement/residency';
import { Job, type PassResult } from '../../runtime/job.ts';
import type { VotingOption } from '../../service/layout.ts';
import type { RequestOptions } from '../../service/request.ts';
import { namespacesLostWith } from '../../store/catalog/only-replicas.ts';
import type { NodeContext } from '../../store/context.ts';
import type { LackingStoresContext } from '../../store/losses/lacking-stores.ts';
import { layoutProgress } from '../../store/metadata/layout-metadata.ts';
import type { LayoutAgreement } from '../layout-agreement.ts';
import { isStranded, rejectStranded, strandsDroppedNamespace } from '../stranded-namespaces.ts';
import { chooseVoters, type VoterContext } from '../voter-choice.ts';
import { findAwaitedRefills } from './awaited-refills.ts';

type Dependencies = LackingStoresContext & VoterContext & Pick<NodeContext, 'clock' | 'log' | 'placement'>;

const ADVANCE_TIMEOUT_MS = 5_000;
/**
 * The pause after this node has advanced a layout change to its next phase. If another node makes an
 * attempt meanwhile, both propose the same next phase, which is harmless.
 */
const PAUSE_AFTER_ADVANCE_MS = 500;

/**
 * Coordinates an online layout change: starts the change, and advances it through its phases.
 * Invariants:
 * - Only one change runs at a time.
 * - The next phase starts only when every store that is not retired has finished the current phase, so
 * stores are at most one phase apart.
 * - The phase is stored in the layout's register and the stores report their own progress, so any node
 * can take over from a node that stopped.
 * `running` describes the latest layout change, from the layout `before` to the layout `after`. Its phase is `stable`
 * once it is over. The `epoch` numbers the phases of all changes. A *retired* store is one that was declared lost.
 */
export class LayoutChanges {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #agreement: LayoutAgreement;

  constructor(context: Dependencies, agreement: LayoutAgreement) {
    this.#context = context;
    this.#agreement = agreement;
    this.job = new Job(context, {
      name: 'layout-phases',
      isDue: () => this.#isNextPhaseDue(),
      pass: () => this.#advancePhase(context.catalog.layout.epoch),
    });
  }

  /**
   * Starts a change to the layout `after`. `version` is the version of the agreed layout on which the change
   * was planned, and `planned` is the amount of data that the change is expected to move.
   * @throws LAYOUT_CONFLICT if the layout has changed since or is changing, or a namespace would have no
   * replicas; QUORUM_UNAVAILABLE, OUTCOME_UNKNOWN
   */
  async apply(
    after: readonly LayoutRegion[],
    version: number,
    options: RequestOptions & VotingOption,
    planned?: DataSize,
  ): Promise<LayoutDefinition> {
    const agreed = await this.#agreement.ensureAgreedLayout(options);
    const { placement, catalog } = this.#context;
    // The placement also has the nodes that only the cluster file lists, which the change may remove.
    const before = (catalog.layoutChange?.layouts.at(-1) ?? placement.layout).regions;
    const problem = findRegionProblem(after);
    const retired = catalog.layout.absentRetiredStores().map(({ store }) => store);
    const problems = problem
      ? [problem]
      : [...findStoreHistoryProblems(before, after), ...findNewStoreProblems(before, after, retired)];
    if (problems.length > 0) throw new MeridianError('LAYOUT_CONFLICT', problems.join(' '));
    const regions = chooseVoters(this.#context, [before, after], options.voting);
    this.#ensureReady();
    return this.#agreement.change(options, (currentLayout = agreed): LayoutDefinition => {
      if (currentLayout.version !== version || (currentLayout.running?.phase ?? 'stable') !== 'stable')
        throw new MeridianError(
          'LAYOUT_CONFLICT',
          `The layout has changed since this plan was made: it has version ${currentLayout.version} now. Plan again.`,
          { version: currentLayout.version },
        );
      return this.#ensureReplicas(
        withChangeStarted(currentLayout, before, regions, { planned, isRemoved: this.#isNamespaceDropped }),
      );
    });
  }

  /**
   * Starts to move the keys of namespaces to the replicas of another placement. Does nothing if they
   * already have that placement. `mayMove` is awaited after each read of the layout, and throws to reject the move.
   * @throws LAYOUT_CONFLICT if the layout is changing; QUORUM_UNAVAILABLE, OUTCOME_UNKNOWN
   */
  async move(
    namespaces: readonly Namespace[],
    placement: Placement,
    options: RequestOptions,
    mayMove?: () => Promise<void>,
  ): Promise<void> {
    const agreed = await this.#agreement.ensureAgreedLayout(options);
    this.#ensureReady();
    const start = (currentLayout: LayoutDefinition = agreed): LayoutDefinition | undefined => {
      const { running } = currentLayout;
      if ((running?.phase ?? 'stable') !== 'stable')
        throw new MeridianError('LAYOUT_CONFLICT', 'The layout is changing. Try again when that is done.');
      const moving = namespaces.filter(
        ({ id, placement: defined }) =>
          !isSamePlacement(running ? effectivePlacement(running, id, defined).placement : defined, placement),
      );
      if (moving.length === 0) return undefined;
      const regions = running?.after ?? this.#context.placement.layout.regions;
      const moved = Object.fromEntries(moving.map(({ id }) => [id, placement]));
      const details = { moved, isRemoved: this.#isNamespaceDropped };
      return this.#ensureReplicas(withChangeStarted(currentLayout, regions, regions, details));
    };
    await this.#agreement.change(options, start, mayMove);
  }

  readonly #isNamespaceDropped = (id: NamespaceId): boolean => this.#context.catalog.byId(id) === 'dropped';

  /** Rejects a new change until every store that is not retired is up and has finished the previous change. */
  #ensureReady(): void {
    const waitsFor = this.unfinishedStores();
    if (waitsFor.length === 0) return;
    throw new MeridianError(
      'LAYOUT_CONFLICT',
      `The layout cannot change before all stores are up and have finished the last change: ${waitsFor.join(', ')}. Start those that are down, with an empty store if the data is lost. If other stores have all keys of a lost one, you can retire it instead: meridian layout retire STORE`,
      { stores: waitsFor },
    );
  }

  /**
   * Rejects a layout change that would leave a namespace without replicas. The planner has already checked that, but a namespace
   * may have been created since. If one is created after this check, the change is cancelled (`stranded-check.ts`).
   * A dropped namespace must keep replicas too, as long as it can be restored (`strandsDroppedNamespace`).
   */
  #ensureReplicas(definition: LayoutDefinition): LayoutDefinition {
    const { running } = definition;
    if (running)
      rejectStranded(this.#context.catalog, ({ id, placement }, isDropped) =>
        (isDropped ? strandsDroppedNamespace : isStranded)(id, placement, running),
      );
    return definition;
  }

  /**
   * Pauses, resumes or cancels the current layout change. Client requests are served in any case. Does
   * nothing if no change is running, or if it is already in the requested state.
   * @throws LAYOUT_CONFLICT if it is too late to cancel; QUORUM_UNAVAILABLE, OUTCOME_UNKNOWN
   */
  async pauseResumeOrCancel(action: 'pause' | 'resume' | 'cancel', options: RequestOptions): Promise<void> {
    const steer = (currentLayout: LayoutDefinition | undefined): LayoutDefinition | undefined => {
      if (!currentLayout) return undefined;
      if (action !== 'cancel') return withPause(currentLayout, action === 'pause');
      if (currentLayout.running?.phase === 'cleaning' && !currentLayout.running.isCancelled)
        throw new MeridianError(
          'LAYOUT_CONFLICT',
          'The layout change is almost done and can no longer be cancelled: the old replicas are already deleting their data. To go back, apply the old layout as a new change.',
        );
      this.#rejectCancelThatLosesData(currentLayout);
      this.#rejectCancelThatLeavesResidency();
      return withChangeCancelled(currentLayout);
    };
    const readMoving = async (): Promise<void> => {
      for (const { name } of this.#movingNamespaces()) await this.#agreement.refreshNamespace(name, options);
    };
    await this.#agreement.change(options, steer, action === 'cancel' ? readMoving : undefined);
  }

  /** The namespaces that a cancellation would move back. */
  #movingNamespaces(): readonly Namespace[] {
    const { catalog } = this.#context;
    return catalog.layout.latest?.running?.isCancelled ? [] : catalog.all().filter(({ movingFrom }) => movingFrom);
  }

  #rejectCancelThatLeavesResidency(): void {
    for (const { name, movingFrom = 'all', residency } of this.#movingNamespaces())
      if (!isPlacedWithin(movingFrom, residency))
        throw residencyError(name, residency, 'its move cannot be cancelled. Let it finish, or change the residency.');
  }

  /**
   * Rejects a cancellation that would lose data: if a store was retired during the change, the old layout may have no
   * replica left for some keys.
   */
  #rejectCancelThatLosesData({ running }: LayoutDefinition): void {
    const { catalog } = this.#context;
    if (!running || running.phase === 'stable' || running.isCancelled) return;
    // `undefined`: consider only the stores that are retired already. `before`: look at the replicas of the old layout.
    const names = namespacesLostWith(catalog, undefined, 'before');
    if (names.length === 0) return;
    throw new MeridianError(
      'LAYOUT_CONFLICT',
      `The layout change cannot be cancelled: in the old layout, a retired store had the only replica of keys in ${names.join(', ')}. Let the change finish.`,
      { namespaces: names },
    );
  }

  /** The stores that have not finished their work for the current phase, or must be refilled first. Retired stores are not waited for. */
  unfinishedStores(): readonly StoreName[] {
    const { placement, catalog, peers, self, store } = this.#context;
    const { epoch } = catalog.layout;
    const isReady = (name: StoreName): boolean => {
      if (name === self.store) return layoutProgress(store, epoch).isDone;
      const live = peers.nodesOf(name).filter((peer) => peers.isLive(peer));
      return (
        live.some(({ layoutProgress: progress }) => progress.isDone) &&
        live.every(({ layoutProgress: progress }) => progress.epoch === epoch)
      );
    };
    const stores = placement.allStores().map(({ name }) => name);
    const awaitedRefills = findAwaitedRefills(this.#context);
    return stores.filter(
      (name) => !catalog.layout.isRetiredAndAway(name) && (!isReady(name) || awaitedRefills.includes(name)),
    );
  }

  progress(): { readonly phase: LayoutPhase; readonly epoch: number; readonly unfinishedStores: readonly StoreName[] } {
    const { layout } = this.#context.catalog;
    return {
      phase: layout.latest?.running?.phase ?? 'stable',
      epoch: layout.epoch,
      unfinishedStores: this.unfinishedStores(),
    };
  }

  #isNextPhaseDue(): boolean {
    const { catalog, peers, self } = this.#context;
    if (!catalog.layout.isChanging || catalog.layout.latest?.running?.isPaused) return false;
    // Only the live node with the lowest name advances the phase, so that proposals do not compete.
    const isFirst = [...peers.all()].every((peer) => self.node < peer.node || !peers.isLive(peer));
    return isFirst && this.unfinishedStores().length === 0;
  }

  async #advancePhase(epoch: number): Promise<PassResult> {
    const options = { requestId: 'layout', level: 'strong', timeoutMs: ADVANCE_TIMEOUT_MS } as const;
    const advancedLayout = await this.#agreement.change(
      options,
      (currentLayout) => currentLayout && withNextPhase(currentLayout, epoch),
    );
    if (advancedLayout)
      this.#context.log.info(
        { event: 'layout.change_advanced', phase: advancedLayout.running?.phase, voters: agreedVoters(advancedLayout) },
        'the layout change has advanced to its next phase',
      );
    return { pauseMs: PAUSE_AFTER_ADVANCE_MS };
  }
}
