import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName } from '@meridian/core/base/ids';
import {
  buildLayoutDefinition,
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
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<
  NodeContext,
  'catalog' | 'clock' | 'isFileDifferent' | 'layoutFingerprint' | 'log' | 'peers' | 'placement' | 'self'
>;

const AGREE_TIMEOUT_MS = 5_000;
const AGREE_AGAIN_MS = 5_000;
/** How long a request waits for the nodes of a new cluster to report their layouts to each other. That takes a few pings. */
const LAYOUT_EXCHANGE_MS_MAX = 2_000;

/**
 * Maintains the layout that the nodes have agreed on by consensus. A new cluster proposes the layout of its cluster
 * file, once all live nodes have that layout and serve a majority of the stores. Afterwards only `change` alters it.
 */
export class LayoutAgreement {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #definitions: DefinitionRegisters<LayoutDefinition>;
  readonly #defaultNamespace: DefaultNamespace;
  readonly #completeFirst: (first: LayoutDefinition) => LayoutDefinition;

  constructor(
    context: Dependencies,
    definitions: DefinitionRegisters<LayoutDefinition>,
    defaultNamespace: DefaultNamespace,
    completeFirst = (first: LayoutDefinition) => first,
  ) {
    this.#completeFirst = completeFirst;
    this.#context = context;
    this.#definitions = definitions;
    this.#defaultNamespace = defaultNamespace;
    this.job = new Job(context, {
      name: 'layout-agreement',
      isDue: () => this.#isDue(),
      pass: () => this.#pass(),
    });
  }

  #isDue(): boolean {
    if (this.#context.catalog.layout.latest) return false;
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
    const { self, placement, layoutFingerprint } = this.#context;
    const live = this.#livePeers();
    const differingNodeNames = live
      .filter(({ layout }) => layout?.fingerprint !== layoutFingerprint())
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
      // This node may first learn of the agreed layout from this read.
      currentLayout ? undefined : this.#completeFirst(buildLayoutDefinition(placement.layout)),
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
    afterRead?: () => Promise<void>,
  ): Promise<Changed> {
    return this.#definitions.change(LAYOUT_DEFINITION_NAME, options, change, afterRead);
  }

  /** Reads the definition of a namespace from a quorum, for a change of the layout that depends on it. */
  async refreshNamespace(name: string, options: RequestOptions): Promise<void> {
    await this.#definitions.refresh(name, options);
  }

  /** The nodes whose cluster files have other stores than the layout in force. */
  differingNodes(): readonly NodeName[] {
    const { catalog, self, isFileDifferent } = this.#context;
    const differingPeers = this.#livePeers().filter(
      (peer) => peer.hasOtherFile || (peer.hasDifferentPlacement && catalog.layout.latest),
    );
    return [...(isFileDifferent() ? [self.node] : []), ...differingPeers.map(({ node }) => node)].sort();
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
    return catalog.layout.latest ?? buildLayoutDefinition(this.#context.placement.layout);
  }
}
