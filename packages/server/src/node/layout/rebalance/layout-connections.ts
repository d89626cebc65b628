import type { RunningLayout } from '@meridian/core/cluster/definitions/layout-definition';
import type { LayoutNode } from '@meridian/core/cluster/placement/layout';
import type { Transport } from '../../../ports/transport.ts';
import type { NodeContext } from '../../store/context.ts';
import type { LayoutPropagation } from './layout-propagation.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'log' | 'self'>;

/** How long nodes that have left the layout stay connected after the change, so that they can learn that they have left. */
const LEAVING_MS = 10_000;

/** Keeps the transport's connections in line with the layout: connects to nodes that join, and disconnects from nodes that have left. */
export class LayoutConnections {
  readonly #context: Dependencies;
  readonly #transport: Transport;
  readonly #propagation: LayoutPropagation;
  #leaving: readonly LayoutNode[] = [];
  /** The nodes of the new layout. Set only from the end of a change until the leaving nodes are disconnected. */
  #remainingNodes: readonly LayoutNode[] | undefined;
  #changedAtMs = 0;

  constructor(context: Dependencies, transport: Transport, propagation: LayoutPropagation) {
    this.#context = context;
    this.#transport = transport;
    this.#propagation = propagation;
  }

  /** Called for each new phase of a change from the layout `before` to the layout `after`. */
  follow({ before, after, phase }: RunningLayout): void {
    const oldNodes = before.flatMap(({ nodes }) => nodes);
    const newLayoutNodes = after.flatMap(({ nodes }) => nodes);
    // Keep the addresses (`peer`) that only the old layout has. They belong to nodes that leave, or whose address
    // changes. The latter may use either address until the change is complete, which is the phase `stable`.
    const nodesAtOldAddress = oldNodes.filter(
      ({ name, peer }) => !newLayoutNodes.some((node) => node.name === name && node.peer === peer),
    );
    this.#transport.setNodes([...newLayoutNodes, ...nodesAtOldAddress]);
    this.#remainingNodes = phase === 'stable' ? newLayoutNodes : undefined;
    this.#leaving = nodesAtOldAddress.filter(({ name }) => !newLayoutNodes.some((node) => node.name === name));
    this.#changedAtMs = this.#context.clock.monotonicMs();
    if (phase === 'stable' && !this.#includesThisNode(newLayoutNodes))
      this.#context.log.info({ event: 'layout.node_removed' }, 'this node has left the cluster and can be stopped');
  }

  #includesThisNode(nodes: readonly LayoutNode[]): boolean {
    return nodes.some(({ name }) => name === this.#context.self.node);
  }

  /** After a change, keeps sending the layout to the nodes that have left, and disconnects them after `LEAVING_MS`. */
  onTick(): void {
    const newLayoutNodes = this.#remainingNodes;
    if (!newLayoutNodes) return;
    if (this.#context.clock.monotonicMs() - this.#changedAtMs >= LEAVING_MS) {
      this.#remainingNodes = undefined;
      this.#transport.setNodes(newLayoutNodes);
    } else if (this.#includesThisNode(newLayoutNodes))
      for (const { name } of this.#leaving) this.#propagation.sendLayoutTo(name);
  }
}
