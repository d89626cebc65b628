import { LAYOUT_DEFINITION_NAME } from '@meridian/core/cluster/definitions/layout-definition';
import { DEFAULT_DEFINITION, type Definition } from '@meridian/core/cluster/definitions/namespace-definition';
import { defaultPlacement } from '@meridian/core/cluster/placement/default-placement';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import { allowsRegion, type Residency } from '@meridian/core/cluster/placement/residency';
import { NEW_DEFAULTS_SINCE } from '@meridian/core/protocol/protocol';
import { Job } from '../runtime/job.ts';
import { pollUntil } from '../runtime/timing.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import type { DefinitionRegisters } from './definition-registers.ts';
import { defaultNotYetKnownError } from './namespace-errors.ts';

type Dependencies = Pick<NodeContext, 'bootstrap' | 'catalog' | 'clock' | 'log' | 'placement' | 'upgrade'>;

const SETTLE_OPTIONS: RequestOptions = { requestId: 'default', level: 'strong', timeoutMs: 5_000 };

/**
 * Decides how the namespace `default` is defined. Every node starts with a *built-in* definition
 * (`DEFAULT_DEFINITION`), which a cluster created by an older release must keep. A new cluster should instead get the
 * current default placement, and partition keys by hash tag. A node with an empty disk cannot tell which kind of
 * cluster it is in. So the nodes *settle* the definition: they store one of the two by consensus. A new cluster does
 * that before it first agrees on a layout, so a cluster that has a layout but no stored definition is old.
 *
 * Until a node knows the definition, it *withholds* `default` (serves no request in it) in two cases:
 * - A region has several stores. The two definitions then put a key on different stores.
 * - A region lists removed stores (`formerStores`). The first case may have applied when the cluster settled, which
 *   gives `default` a new id. Writes under the built-in id would then be acknowledged and discarded.
 */
export class DefaultNamespace {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #definitions: DefinitionRegisters;
  /** False if this node is configured to keep the defaults of older releases. */
  readonly #usesNewDefaults: boolean;

  constructor(context: Dependencies, definitions: DefinitionRegisters, keepsOldDefaults = false) {
    this.#context = context;
    this.#definitions = definitions;
    this.#usesNewDefaults = !keepsOldDefaults;
    this.job = new Job(context, {
      name: 'default-namespace',
      onCheck: () => this.#serveIfSettled(),
      isDue: () => this.#isDue(),
      pass: () => this.settle(SETTLE_OPTIONS),
    });
  }

  /**
   * The placement for a new namespace that specifies none. It becomes part of the agreed definition, so
   * all nodes place the keys identically. `all` means one replica per region.
   */
  placementForNewNamespace(residency?: Residency): Placement {
    const { catalog, placement } = this.#context;
    const all = catalog.layout.latest?.running?.after ?? placement.layout.regions;
    const regions = all.filter(({ name }) => allowsRegion(residency, name));
    const chosen = this.#usesNewDefaults ? defaultPlacement(regions) : 'all';
    return residency && chosen === 'all' ? Object.fromEntries(regions.map(({ name }) => [name, 1])) : chosen;
  }

  /**
   * Whether the definition has yet to be settled, as far as this node knows. There is nothing to settle if a known
   * store was created before `NEW_DEFAULTS_SINCE`: the cluster is then old, and keeps the built-in definition.
   */
  get #isUnsettled(): boolean {
    const { catalog, upgrade } = this.#context;
    return (
      this.#usesNewDefaults &&
      !catalog.hasDefinitionOf(DEFAULT_NAMESPACE) &&
      upgrade.knowsNoStoreOlderThan(NEW_DEFAULTS_SINCE)
    );
  }

  /** Withholds `default` if its definition is unsettled, and one of the two cases above applies. */
  start(): void {
    const { catalog, placement } = this.#context;
    const mayHaveShrunk = placement.layout.regions.some(({ formerStores = [] }) => formerStores.length > 0);
    catalog.isDefaultWithheld = this.#isUnsettled && (catalog.hasRegionOfSeveralStores || mayHaveShrunk);
  }

  #serveIfSettled(): void {
    this.#context.catalog.isDefaultWithheld &&= this.#isUnsettled;
  }

  #isDue(): boolean {
    const { bootstrap, catalog } = this.#context;
    return (catalog.isDefaultWithheld || !catalog.layout.latest) && this.#isUnsettled && bootstrap.isBootstrapped();
  }

  /** @throws QUORUM_UNAVAILABLE, OUTCOME_UNKNOWN */
  async settle(options: RequestOptions): Promise<void> {
    if (!this.#isUnsettled) return;
    // Version 0 means that no layout has ever been agreed.
    const isNewCluster = (await this.#definitions.refresh(LAYOUT_DEFINITION_NAME, options)).version === 0;
    await this.#definitions.change(DEFAULT_NAMESPACE, options, (storedDefinition) => {
      if (storedDefinition || !this.#isUnsettled) return undefined;
      return isNewCluster ? this.#definitionForNewCluster() : DEFAULT_DEFINITION;
    });
  }

  /**
   * The definition of `default` for a new cluster. If a region has several stores, keys are placed differently than
   * under the built-in definition. `default` then starts its second generation: an empty namespace with the same name
   * and a new id. No data is lost, because all nodes have withheld the first generation.
   */
  #definitionForNewCluster(): Definition {
    const generation = this.#context.catalog.hasRegionOfSeveralStores ? 2 : 1;
    return { ...DEFAULT_DEFINITION, generation, partitionBy: 'tag', placement: this.placementForNewNamespace() };
  }

  /** Waits until this node serves requests in `default`. @throws QUORUM_UNAVAILABLE after the timeout */
  async untilServed({ timeoutMs }: RequestOptions): Promise<void> {
    const { catalog, clock } = this.#context;
    const isServed = (): boolean => {
      this.#serveIfSettled();
      // A client is waiting, so there is no backoff.
      if (this.#isDue()) this.job.run();
      return !catalog.isDefaultWithheld;
    };
    if (isServed() || (await pollUntil(clock, timeoutMs, isServed))) return;
    throw defaultNotYetKnownError();
  }
}
