import type { NodeName } from '@meridian/core/base/ids';
import { LAYOUT_DEFINITION_NAME } from '@meridian/core/cluster/definitions/layout-definition';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { reduceToChosenValue } from '../../namespaces/chosen-rows.ts';
import { PING_MS } from '../../runtime/limits.ts';
import { inBackground } from '../../runtime/timing.ts';
import { fingerprintOfRegions } from '../../store/catalog/layout-fingerprint.ts';
import type { NodeContext } from '../../store/context.ts';
import { sendRows } from '../../store/rows/send-rows.ts';

type Dependencies = Pick<
  NodeContext,
  'calls' | 'catalog' | 'clock' | 'hashes' | 'localStore' | 'log' | 'peers' | 'placement' | 'self'
>;

const LAYOUT_KEY = definitionKey(LAYOUT_DEFINITION_NAME);
const CALL_TIMEOUT_MS = 5_000;
const RESEND_MS = 2_000;
/**
 * How long this node waits for a peer's pings to report a new layout phase, before it sends that peer the layout.
 * Normally there is no need, because the node that starts a phase sends it to all others.
 */
const REPORT_GRACE_MS = 2 * PING_MS;

/**
 * Whether another node's layout is compatible with this node's:
 * - `fits`: the other node is in the same phase as this node, or in the previous phase.
 * - `ahead`: the other node is in a later phase, which this node must learn first.
 * - `behind`: the other node is more than one phase behind, or knows only its cluster file, and that
 * file does not have the old layout. It might count the wrong replicas as a quorum.
 */
export type PhaseComparison = 'fits' | 'ahead' | 'behind';

/**
 * Sends the agreed layout to nodes that are in an earlier phase, or do not know that their store was retired (declared lost). Such nodes
 * cannot be left to read the layout themselves, because they may be unable to reach a quorum.
 */
export class LayoutPropagation {
  readonly #context: Dependencies;
  readonly #sentAtMs = new Map<NodeName, number>();
  readonly #askedAtMs = new Map<NodeName, number>();
  /**
   * The epoch (the number of the layout's phase) at this node's last tick. `#epochSinceMs` is the time at which it first saw that epoch.
   */
  #epoch = 0;
  #epochSinceMs = 0;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /** Compares this node's phase with `epoch`, the phase number of `node`. */
  comparePhase(node: NodeName, epoch: number): PhaseComparison {
    const { catalog, peers, hashes } = this.#context;
    const ownEpoch = catalog.layout.epoch;
    if (epoch === ownEpoch) return 'fits';
    if (epoch > ownEpoch) return 'ahead';
    if (epoch < ownEpoch - 1) return 'behind';
    if (epoch > 0) return 'fits';
    // Epoch 0: the other node has not learned of the first online layout change. That is safe only if it runs the old
    // layout. A node with an empty store runs that of its cluster file, which may be the new one.
    const oldRegions = catalog.layout.latest?.running?.before;
    return oldRegions && peers.get(node)?.layout?.fingerprint === fingerprintOfRegions(oldRegions, hashes)
      ? 'fits'
      : 'behind';
  }

  /** Called every `PING_MS`. */
  onTick(): void {
    const { catalog, clock, peers, placement, self } = this.#context;
    // Notify connected nodes that their store is retired (declared lost), by sending them the layout. They
    // may be unable to read it themselves, because that needs a majority.
    for (const peer of peers.all()) if (peer.isUp && peers.isRetired(peer)) this.sendLayoutTo(peer.node);
    // Either node may run a cluster file that the cluster has not agreed on. Each asks the other.
    for (const peer of peers.all()) if (peer.isUp && peer.hasDifferentPlacement) this.#askForLayout(peer.node);
    // A node that has left the cluster does not send the layout to anyone, because the others no longer accept its messages.
    if (catalog.layout.epoch === 0 || !placement.node(self.node)) return;
    const { epoch } = catalog.layout;
    const nowMs = clock.monotonicMs();
    if (epoch > this.#epoch) this.#epochSinceMs = nowMs;
    this.#epoch = epoch;
    // Send the layout to nodes that are behind. Just after a phase starts, the others have had no time to
    // report it, and every node would send the layout to all others. So for a short while, only nodes that
    // also missed the previous phase count as behind.
    const expectedEpoch = nowMs - this.#epochSinceMs < REPORT_GRACE_MS ? epoch - 1 : epoch;
    for (const { node, isUp, layoutProgress } of peers.all())
      if (isUp && layoutProgress.epoch < expectedEpoch) this.sendLayoutTo(node);
  }

  sendLayoutTo(node: NodeName): void {
    const { clock, log } = this.#context;
    const nowMs = clock.monotonicMs();
    if (nowMs - (this.#sentAtMs.get(node) ?? Number.NEGATIVE_INFINITY) < RESEND_MS) return;
    this.#sentAtMs.set(node, nowMs);
    inBackground(log, 'sending the layout', this.#send(node));
  }

  #askForLayout(node: NodeName): void {
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs - (this.#askedAtMs.get(node) ?? Number.NEGATIVE_INFINITY) < RESEND_MS) return;
    this.#askedAtMs.set(node, nowMs);
    inBackground(this.#context.log, 'learning the layout', this.fetchLayoutFrom(node, CALL_TIMEOUT_MS));
  }

  async #send(node: NodeName): Promise<void> {
    const { calls, localStore } = this.#context;
    const bytes = await localStore.readBytes(LAYOUT_KEY);
    const options = { requestId: 'layout', level: 'eventual', timeoutMs: CALL_TIMEOUT_MS } as const;
    // The layout is stored in a Paxos register. Send only its chosen value, without this store's voting state.
    const row = bytes && reduceToChosenValue({ key: LAYOUT_KEY, bytes });
    if (row) await sendRows(calls, node, [row], options);
  }

  /** Fetches the layout from a node that may know a later one than this node. */
  async fetchLayoutFrom(node: NodeName, timeoutMs: number): Promise<void> {
    const { calls, catalog } = this.#context;
    catalog.learnRows(await calls.call(node, 'layout', timeoutMs, { kind: 'fetch', keys: [LAYOUT_KEY] }));
  }
}
