import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName } from '@meridian/core/base/ids';
import {
  buildLayoutDefinition,
  isSameLayout,
  LAYOUT_DEFINITION_NAME,
  type LayoutDefinition,
} from '@meridian/core/cluster/definitions/layout-definition';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import type { DefaultNamespace } from '../namespaces/default-namespace.ts';
import type { DefinitionRegisters } from '../namespaces/definition-registers.ts';
import { startRequest } from '../runtime/deadline.ts';
import { Job, type PassResult } from '../runtime/job.ts';
import { pollUntil } from '../runtime/timing.ts';
import type { RequestOptions } from '../service/request.ts';
import { fingerprintOfRegions } from '../store/catalog/layout-fingerprint.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<
  NodeContext,
  'catalog' | 'clock' | 'hashes' | 'layoutFingerprint' | 'log' | 'peers' | 'placement' | 'self'
>;

const AGREE_TIMEOUT_MS = 5_000;
const AGREE_AGAIN_MS = 5_000;
/** How long a request waits for the nodes of a new cluster to report their layouts to each other. That takes a few pings. */
const LAYOUT_EXCHANGE_MS_MAX = 2_000;
/** How long the cluster file may differ from the agreed layout before that is logged. After a start, the nodes need time to agree. */
const DIFFERENCE_UNREPORTED_MS = 10_000;

/**
 * Maintains the layout that the nodes have agreed on by consensus. Proposes the cluster file's layout as
 * a new version at the first start, and after all nodes were restarted with a changed file. Once the
 * layout has been changed *online* (through the API, while the nodes run), cluster files are never proposed again.
 * A file's layout is proposed only if the files of all live nodes have that layout, and those nodes serve a majority
 * of the stores. So nodes with different files never keep overwriting each other's layout.
 */
export class LayoutAgreement {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #definitions: DefinitionRegisters<LayoutDefinition>;
  readonly #defaultNamespace: DefaultNamespace;
  /**
   * Since when this node's cluster file has differed from the agreed layout (`catalog.layout.latest`), or no layout has
   * been agreed. `undefined` if there is nothing to propose.
   */
  #differsSinceMs: number | undefined;
  #isDifferenceLogged = false;

  constructor(
    context: Dependencies,
    definitions: DefinitionRegisters<LayoutDefinition>,
    defaultNamespace: DefaultNamespace,
  ) {
    this.#context = context;
    this.#definitions = definitions;
    this.#defaultNamespace = defaultNamespace;
    this.job = new Job(context, {
      name: 'layout-agreement',
      onCheck: () => this.#watchDifference(),
      isDue: () => this.#isDue(),
      pass: () => this.#pass(),
    });
  }

  #watchDifference(): void {
    const { clock, catalog, hashes, layoutFingerprint: fileFingerprint } = this.#context;
    const { latest, epoch } = catalog.layout;
    const isAgreed = latest !== undefined && fingerprintOfRegions(latest.regions, hashes) === fileFingerprint;
    // `epoch` counts the phases of all online layout changes, so it is 0 until the first such change. After that
    // there is nothing to propose, because the cluster files no longer define the layout.
    if (epoch > 0 || isAgreed) {
      this.#differsSinceMs = undefined;
      return;
    }
    const nowMs = clock.monotonicMs();
    this.#differsSinceMs ??= nowMs;
    if (nowMs - this.#differsSinceMs >= DIFFERENCE_UNREPORTED_MS) this.#logDifferenceOnce();
  }

  #isDue(): boolean {
    if (this.#differsSinceMs === undefined) return false;
    // Only the live node with the lowest name proposes the layout, so that proposals do not compete.
    return this.#livePeers().every(({ node }) => this.#context.self.node < node) && !this.#reasonNotToPropose();
  }

  async #pass(): Promise<PassResult> {
    await this.#proposeFileLayout({ requestId: 'layout', level: 'strong', timeoutMs: AGREE_TIMEOUT_MS });
    return { pauseMs: AGREE_AGAIN_MS };
  }

  /** The live peers, plus the peers that count as down only because their cluster files differ. */
  #livePeers() {
    const { peers } = this.#context;
    return [...peers.all()].filter(
      (peer) => peers.isLive(peer) || (peer.hasDifferentPlacement && peer.isUp && peers.isResponding(peer)),
    );
  }

  /** The reason why this node may not propose the layout of its cluster file now, or `undefined` if it may. */
  #reasonNotToPropose(): string | undefined {
    const { self, placement, layoutFingerprint: fileFingerprint } = this.#context;
    const live = this.#livePeers();
    const differingNodeNames = live
      .filter(({ layout }) => layout?.fileFingerprint !== fileFingerprint)
      .map(({ node }) => node);
    if (differingNodeNames.length > 0)
      return `the cluster files of ${self.node} and ${differingNodeNames.join(', ')} list different stores; give all nodes the same file`;
    const stores = new Set([self.store, ...live.map(({ storeName }) => storeName)]);
    const required = majoritySize(placement.allStores().length);
    return stores.size < required
      ? `${required} stores must be up, and ${stores.size} are; start the others`
      : undefined;
  }

  async #proposeFileLayout(options: RequestOptions): Promise<void> {
    const { catalog, placement, log } = this.#context;
    // A new cluster must agree on the definition of the namespace `default` before it agrees on its first layout.
    if (!catalog.layout.latest) await this.#defaultNamespace.settle(options);
    const agreed = await this.change(options, (currentLayout) =>
      // Propose nothing if the agreed layout equals the cluster file's layout, or was ever changed
      // online (`running` is set). After an online change, cluster files do not define the layout. This node
      // may first learn of such a change from this read.
      currentLayout?.running || (currentLayout && isSameLayout(placement.layout, currentLayout))
        ? undefined
        : buildLayoutDefinition(placement.layout, currentLayout),
    );
    if (agreed)
      log.info(
        { event: 'layout.agreed', version: agreed.version },
        'the cluster has adopted the layout in the cluster file',
      );
  }

  /** Changes the agreed layout by consensus. See `DefinitionRegisters.change` for the retries and the errors. */
  change<Changed extends LayoutDefinition | undefined>(
    options: RequestOptions,
    change: (currentLayout: LayoutDefinition | undefined) => Changed,
  ): Promise<Changed> {
    return this.#definitions.change(LAYOUT_DEFINITION_NAME, options, change);
  }

  #logDifferenceOnce(): void {
    const { catalog, log } = this.#context;
    if (this.#isDifferenceLogged || !catalog.layout.latest) return;
    this.#isDifferenceLogged = true;
    log.error(
      { event: 'layout.file_mismatch', agreed: catalog.layout.latest.version },
      "the stores in this node's cluster file differ from the cluster's agreed layout; correct the file and restart the node",
    );
  }

  /** The nodes whose cluster files differ from the agreed layout. They reject requests. */
  differingNodes(): readonly NodeName[] {
    const { catalog, self, hashes, layoutFingerprint: fileFingerprint } = this.#context;
    const { latest } = catalog.layout;
    // `running` is set from the first online layout change on. Cluster files then no longer matter.
    if (!latest || latest.running) return [];
    const agreed = fingerprintOfRegions(latest.regions, hashes);
    const differingPeers = this.#livePeers().filter(
      ({ layout }) => layout !== undefined && layout.fileFingerprint !== agreed,
    );
    return [...(fileFingerprint === agreed ? [] : [self.node]), ...differingPeers.map(({ node }) => node)].sort();
  }

  /**
   * Returns the layout that the nodes have agreed on. If there is none yet, it first proposes the layout of this node's cluster file.
   * @throws LAYOUT_CONFLICT, QUORUM_UNAVAILABLE, OUTCOME_UNKNOWN
   */
  async ensureAgreedLayout(options: RequestOptions): Promise<LayoutDefinition> {
    const { catalog, clock } = this.#context;
    const request = startRequest(clock, options);
    if (catalog.layout.latest) return catalog.layout.latest;
    // Wait briefly before failing, because the nodes of a new cluster may not yet have exchanged the layouts in their cluster files.
    const isPossible = (): boolean => catalog.layout.latest !== undefined || this.#reasonNotToPropose() === undefined;
    if (!(await pollUntil(clock, Math.min(LAYOUT_EXCHANGE_MS_MAX, request.deadline.leftMs), isPossible)))
      throw new MeridianError(
        'LAYOUT_CONFLICT',
        `The nodes have not agreed on a layout yet: ${this.#reasonNotToPropose()}.`,
      );
    await this.#proposeFileLayout(request);
    return catalog.layout.latest ?? buildLayoutDefinition(this.#context.placement.layout, undefined);
  }
}
