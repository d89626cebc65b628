import type { StoreName } from '@meridian/core/base/ids';
import { agreedVoters, type LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { layoutFingerprint, type Placement } from '@meridian/core/cluster/placement/layout';
import { CHANGE_PHASES } from '@meridian/core/cluster/placement/layout-phases';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { withStoreHistory } from '@meridian/core/cluster/placement/plan/continued-layout';
import { type DataSize, roundSize, sumSizes, ZERO_SIZE } from '@meridian/core/cluster/placement/plan/placement-groups';
import type { DefinitionRegisters } from '../../namespaces/definition-registers.ts';
import { pollUntil } from '../../runtime/timing.ts';
import type {
  AcceptedLoss,
  LayoutAction,
  LayoutChangeStatus,
  LayoutPlanResult,
  LayoutResult,
  LayoutService,
  RequestedRegion,
  StartAloneResult,
  VotingOption,
} from '../../service/layout.ts';
import type { RequestOptions } from '../../service/request.ts';
import type { Clocks, ClusterView, NodeContext } from '../../store/context.ts';
import type { Strong } from '../../strong/strong.ts';
import { acceptLoss } from '../accept-loss.ts';
import type { LayoutAgreement } from '../layout-agreement.ts';
import { balancedLayout, planChange } from '../layout-planning.ts';
import { retireStore } from '../retirement.ts';
import { startAlone } from '../start-alone.ts';
import { findAwaitedRefills } from './awaited-refills.ts';
import { copiedByAll } from './copied-data.ts';
import type { LayoutChanges } from './layout-changes.ts';
import { completeRegions, ensureStoresHaveNodes } from './wanted-regions.ts';

type Dependencies = ClusterView &
  Clocks &
  Pick<NodeContext, 'emptyStart' | 'incompleteStores' | 'membership' | 'status'> &
  Pick<NodeContext, 'appliedSequences' | 'bootstrap' | 'hashes' | 'log' | 'losses' | 'placement' | 'storeChunks'>;

/** How long a new change waits for all stores to report that they have finished the previous one. That takes a few pings. */
const SETTLE_MS_MAX = 3_000;

/**
 * Implements the layout API for operators: returns the layout; plans, starts, pauses, resumes and
 * cancels layout changes; and retires stores.
 */
export class LayoutRequests implements LayoutService {
  readonly #context: Dependencies;
  readonly #agreement: LayoutAgreement;
  readonly #changes: LayoutChanges;
  /** The current id of each store. A retirement records the ids that the store has had. */
  readonly #knownStores: Strong['knownStores'];
  readonly #definitions: DefinitionRegisters;

  constructor(
    context: Dependencies,
    agreement: LayoutAgreement,
    changes: LayoutChanges,
    knownStores: Strong['knownStores'],
    definitions: DefinitionRegisters,
  ) {
    this.#context = context;
    this.#agreement = agreement;
    this.#changes = changes;
    this.#knownStores = knownStores;
    this.#definitions = definitions;
  }

  /** Returns the layout that the nodes have agreed on. `differingNodes` lists the nodes whose cluster files differ. */
  async agreed(options: RequestOptions): Promise<LayoutResult> {
    return this.#resultOf(await this.#agreement.ensureAgreedLayout(options));
  }

  /** Declares a store permanently lost, so that the other stores stop waiting for it. */
  async retire(store: string, options: RequestOptions): Promise<LayoutResult> {
    return this.#resultOf(await retireStore(this.#context, this.#agreement, this.#knownStores, store, options));
  }

  /** Records that the operator accepts a detected data loss, which unblocks the affected keys. */
  acceptLoss(options: RequestOptions): Promise<AcceptedLoss> {
    return acceptLoss(this.#context, this.#agreement, this.#definitions, options);
  }

  /** Lets this node start without the peers that it is waiting for. */
  startAlone(_options: RequestOptions): Promise<StartAloneResult> {
    return startAlone(this.#context);
  }

  /**
   * Rejects a layout change while keys of a strong namespace are blocked after a data loss. The change could not
   * finish, because it must propose the values of those keys to their new replicas.
   */
  #rejectAfterLoss(): void {
    const { catalog, losses } = this.#context;
    for (const { id, mode } of catalog.retainedNamespaces()) if (mode === 'strong') losses.rejectIfNamespaceLost(id);
  }

  #resultOf(definition: LayoutDefinition): LayoutResult {
    const { placement } = this.#context;
    const regions = definition.regions.map((region) => ({
      ...region,
      nodes: region.stores.flatMap(({ name }) => placement.nodesOf(name)),
    }));
    const phase = definition.running?.phase ?? 'stable';
    const voters = agreedVoters(definition);
    return { ...definition, regions, voters, phase, differingNodes: this.#agreement.differingNodes() };
  }

  async plan(
    regions: readonly RequestedRegion[] | undefined,
    options: RequestOptions & VotingOption,
  ): Promise<LayoutPlanResult> {
    const plan = await planChange(this.#context, this.#agreement, regions, options);
    // Rejects the nodes that `change` would reject.
    if (regions) completeRegions(regions, this.#context.placement.layout.regions);
    return plan;
  }

  /**
   * Starts a change to the requested regions. If they are omitted, it balances the data among the stores of each
   * region, and does nothing if the stores are balanced already. `version` is the version of the layout on which the
   * operator planned the change. The change is rejected if the layout has another version by now.
   */
  async change(
    requestedRegions: readonly RequestedRegion[] | undefined,
    version: number,
    options: RequestOptions & VotingOption,
  ): Promise<LayoutChangeStatus> {
    // Plan the change first, because the planner rejects an impossible change and gives the reason.
    const { moves } = await planChange(this.#context, this.#agreement, requestedRegions, options);
    const { regions: currentRegions } = this.#context.placement.layout;
    // Complete the request from the current layout: omitted nodes and coordinates, and when each store joined or left.
    const regions = requestedRegions
      ? withStoreHistory(currentRegions, ensureStoresHaveNodes(completeRegions(requestedRegions, currentRegions)))
      : await balancedLayout(this.#context);
    if (!requestedRegions && layoutFingerprint({ regions }) === layoutFingerprint({ regions: currentRegions }))
      return this.status();
    this.#rejectAfterLoss();
    await this.#waitForPreviousChange();
    await this.#changes.apply(regions, version, options, roundSize(moves.reduce<DataSize>(sumSizes, ZERO_SIZE)));
    return this.status();
  }

  /**
   * Starts to move namespaces to the replicas of another placement, while requests are served.
   * @throws LAYOUT_CONFLICT
   */
  async move(
    namespaces: readonly Namespace[],
    placement: Placement,
    options: RequestOptions,
    mayMove?: () => Promise<void>,
  ): Promise<void> {
    this.#rejectAfterLoss();
    await this.#waitForPreviousChange();
    await this.#changes.move(namespaces, placement, options, mayMove);
  }

  /** Waits briefly for all stores to report that the last change is complete. Otherwise a change right after another would be rejected. */
  async #waitForPreviousChange(): Promise<void> {
    await pollUntil(this.#context.clock, SETTLE_MS_MAX, () => this.#changes.unfinishedStores().length === 0);
  }

  /** Pauses, resumes or cancels the running layout change. */
  async steer(action: LayoutAction, options: RequestOptions): Promise<LayoutChangeStatus> {
    await this.#changes.pauseResumeOrCancel(action, options);
    return this.status();
  }

  status(): LayoutChangeStatus {
    const { catalog, peers, self } = this.#context;
    const { latest } = catalog.layout;
    const { phase, unfinishedStores } = this.#changes.progress();
    const { isPaused = false, isCancelled = false, reason, planned } = latest?.running ?? {};
    const awaitedRefills = findAwaitedRefills(this.#context);
    const describeWait = (store: StoreName): LayoutChangeStatus['waitingFor'][number] => ({
      store,
      reachable: store === self.store || peers.isStoreLive(store),
      ...(awaitedRefills.includes(store) && { needsRefill: true }),
    });
    return {
      version: latest?.version ?? null,
      phase,
      isPaused: isPaused && phase !== 'stable',
      isCancelled: isCancelled && phase !== 'stable',
      ...(reason === undefined ? {} : { reason }),
      step: CHANGE_PHASES.indexOf(phase) + 1,
      steps: CHANGE_PHASES.length,
      copied: copiedByAll(this.#context),
      planned: (phase !== 'stable' && planned) || null,
      waitingFor: phase === 'stable' ? [] : unfinishedStores.map(describeWait),
    };
  }
}
