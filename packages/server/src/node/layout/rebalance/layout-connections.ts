import type { RunningLayout } from '@meridian/core/cluster/definitions/layout-definition';
import { NO_ADDRESS, nodesIn } from '@meridian/core/cluster/placement/file-nodes';
import type { LayoutNode } from '@meridian/core/cluster/placement/layout';
import type { Transport } from '../../../ports/transport.ts';
import type { NodeContext } from '../../store/context.ts';
import type { LayoutPropagation } from './layout-propagation.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'log' | 'placement' | 'self'>;

/** How long nodes that have left the layout stay connected after the change, so that they can learn that they have left. */
const LEAVING_MS = 10_000;

/** Keeps the transport's connections in line with the layout: connects to nodes that join, and disconnects from nodes that have left. */
export class LayoutConnections {
  readonly #context: Dependencies;
  readonly #transport: Pick<Transport, 'setNodes'>;
  readonly #propagation: LayoutPropagation;
  readonly #fileNodes: readonly LayoutNode[];
  /** The nodes of the previous phase. */
  #nodes: readonly LayoutNode[] = [];
  #leaving: readonly LayoutNode[] = [];
  /** The nodes of the new layout. Set only from the end of a change until the leaving nodes are disconnected. */
  #remainingNodes: readonly LayoutNode[] | undefined;
  #changedAtMs = 0;

  constructor(context: Dependencies, transport: Pick<Transport, 'setNodes'>, propagation: LayoutPropagation) {
    this.#context = context;
    this.#transport = transport;
    this.#propagation = propagation;
    // No agreed layout is loaded yet.
    this.#fileNodes = nodesIn(context.placement.layout.regions);
  }

  /** Called when the placement has got a first layout with other stores than the cluster file. */
  followFirstLayout(): void {
    this.#nodes = nodesIn(this.#context.placement.layout.regions);
    this.#transport.setNodes(this.#withAllAddresses(this.#nodes, []));
  }

  /** Called for each new phase of a change from the layout `before` to the layout `after`, once the placement has it. */
  follow({ before, after, phase }: RunningLayout): void {
    const nodes = nodesIn(this.#context.placement.layout.regions);
    const isGone = ({ name }: LayoutNode): boolean => nodes.every((node) => node.name !== name);
    this.#leaving = [...this.#nodes, ...nodesIn(before)].filter(isGone);
    this.#nodes = nodes;
    // A node whose address changes may use either one until the change is complete, which is the phase `stable`.
    this.#transport.setNodes(this.#withAllAddresses([...nodes, ...this.#leaving], nodesIn([...after, ...before])));
    this.#remainingNodes = phase === 'stable' ? this.#withAllAddresses(nodes, nodesIn(after)) : undefined;
    this.#changedAtMs = this.#context.clock.monotonicMs();
    if (phase === 'stable' && !this.#includesThisNode(nodes))
      this.#context.log.info({ event: 'layout.node_removed' }, 'this node has left the cluster and can be stopped');
  }

  /**
   * Lists each node once for each of its addresses, because either the cluster file or the `agreed` nodes may be out of
   * date. This node gets only the agreed address, by which the transport recognizes a clone.
   */
  #withAllAddresses(nodes: readonly LayoutNode[], agreed: readonly LayoutNode[]): readonly LayoutNode[] {
    const isOther = ({ name }: LayoutNode): boolean => name !== this.#context.self.node;
    const known = Map.groupBy([...[...nodes, ...this.#fileNodes].filter(isOther), ...agreed], ({ name }) => name);
    return [...new Map(nodes.map((node) => [node.name, node])).values()].flatMap((node) =>
      [...new Set((known.get(node.name) ?? [node]).map(({ peer }) => peer))]
        .filter((peer) => peer !== NO_ADDRESS)
        .map((peer) => ({ ...node, peer })),
    );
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
