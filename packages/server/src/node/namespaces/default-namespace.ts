import { LAYOUT_DEFINITION_NAME } from '@meridian/core/cluster/definitions/layout-definition';
import { DEFAULT_DEFINITION, type Definition } from '@meridian/core/cluster/definitions/namespace-definition';
import { defaultPlacement } from '@meridian/core/cluster/placement/default-placement';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import { NEW_DEFAULTS_SINCE, ONE_COPY_PER_MACHINE_SINCE } from '@meridian/core/protocol/protocol';
import { Job } from '../runtime/job.ts';
import { pollUntil } from '../runtime/timing.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import type { DefinitionRegisters } from './definition-registers.ts';
import { defaultNotYetKnownError } from './namespace-errors.ts';

type Dependencies = Pick<NodeContext, 'bootstrap' | 'catalog' | 'clock' | 'log' | 'placement' | 'upgrade'>;

const SETTLE_OPTIONS: RequestOptions = { requestId: 'default', level: 'strong', timeoutMs: 5_000 };

/**
 * Decides which of two definitions the namespace `default` has. A cluster that an older release created keeps the
 * *built-in* one (`DEFAULT_DEFINITION`). A new cluster gets the current default placement, and partitions keys by their
 * hash tags. A node with an empty disk cannot tell by itself which kind of cluster it is in, so the nodes *settle* the
 * definition: they store one of the two by consensus.
 * Invariants:
 * - A new cluster settles the definition before it first agrees on a layout. So a cluster with a
 * layout and no such definition is an old cluster.
 * - With several stores in a region, the two definitions put a key on different stores. A node then serves no
 * request in `default` until it knows which definition applies.
 * - A node also waits if stores were removed from a region (`formerStores`), which may thus have had several. Such a
 * cluster may have given `default` a new id when it settled, and would discard writes under the built-in id.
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
   * nodes of all releases place the keys identically. `all` means one replica per region.
   */
  get placementForNewNamespace(): Placement {
    if (!this.#usesNewDefaults) return 'all';
    const { catalog, placement, upgrade } = this.#context;
    const regions = catalog.layout.latest?.running?.after ?? placement.layout.regions;
    // `knowsNoStoreOlderThan(version)` is true if no known store was created by a release older than that version.
    // Newer clusters get at most one replica per machine, and older ones at most one per store.
    return defaultPlacement(regions, upgrade.knowsNoStoreOlderThan(ONE_COPY_PER_MACHINE_SINCE) ? 'machine' : 'store');
  }

  /**
   * Whether the definition has yet to be settled, as far as this node knows. A store from before `NEW_DEFAULTS_SINCE`,
   * the version that introduced the new definition, shows that the cluster is old and keeps the built-in one.
   */
  get #isUnsettled(): boolean {
    const { catalog, upgrade } = this.#context;
    return (
      this.#usesNewDefaults &&
      !catalog.hasDefinitionOf(DEFAULT_NAMESPACE) &&
      upgrade.knowsNoStoreOlderThan(NEW_DEFAULTS_SINCE)
    );
  }

  /**
   * Withholds `default` (serves no request in it) if its definition is unsettled and the placement of keys may depend
   * on it.
   */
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
   * The definition of `default` for a new cluster. If it places keys differently from the built-in definition, it
   * starts a new generation, which is a namespace with the same name and a new id. That loses no data, because no node
   * has served the first generation.
   */
  #definitionForNewCluster(): Definition {
    const generation = this.#context.catalog.hasRegionOfSeveralStores ? 2 : 1;
    return { ...DEFAULT_DEFINITION, generation, partitionBy: 'tag', placement: this.placementForNewNamespace };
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
