import type { NodeName, RegionName } from '@meridian/core/base/ids';
import type { Transport, TransportNode } from '../../../ports/transport.ts';
import { inBackground } from '../../runtime/timing.ts';
import type { NodeContext } from '../../store/context.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'log' | 'store'>;

/** The metadata entry with the nodes that have left, oldest first. Each line has a name, a region and an address. */
const DEPARTED_ENTRY = 'departed-nodes';
/** Keeps the entry small. A node that is forgotten is still rejected. */
const DEPARTED_MAX = 64;
/** Long enough to connect, and to send the layout a few times. */
const VISIT_MS = 10_000;
/** A caller that does not stop knows that it has left, or is a new node with the same name. */
const VISIT_AGAIN_MS = 600_000;

/**
 * A node that was down when it was removed may start again much later. It must not trust a mere rejection, so the
 * transport connects to it for a short while, and `PeerMessages` sends it the layout. The layout forgets a node's
 * address with its next change, so the store remembers it.
 */
export class DepartedNodes {
  readonly #context: Dependencies;
  readonly #transport: Pick<Transport, 'setNodes' | 'takeUnknownCallers'>;
  #nodes: readonly TransportNode[] = [];
  #visitors: readonly TransportNode[] = [];
  readonly #visitedAtMs = new Map<NodeName, number>();

  constructor(context: Dependencies, transport: Pick<Transport, 'setNodes' | 'takeUnknownCallers'>) {
    this.#context = context;
    this.#transport = transport;
  }

  /** Like `Transport.setNodes`. Remembers the nodes that are no longer listed. */
  setNodes(nodes: readonly TransportNode[]): void {
    const gone = this.#nodes.filter(({ name }) => nodes.every((node) => node.name !== name));
    if (gone.length > 0) inBackground(this.#context.log, 'recording the nodes that have left', this.#record(gone));
    this.#nodes = nodes;
    this.#visitors = [];
    this.#transport.setNodes(nodes);
  }

  onTick(): void {
    const nowMs = this.#context.clock.monotonicMs();
    const sinceVisitMs = ({ name }: TransportNode): number => nowMs - (this.#visitedAtMs.get(name) ?? -Infinity);
    const callers = this.#transport.takeUnknownCallers?.() ?? [];
    // Until the first `setNodes`, the transport has the nodes of the cluster file, which this class does not know.
    const departed = callers.length > 0 && this.#nodes.length > 0 ? this.#departed() : [];
    const arriving = departed.filter((node) => callers.includes(node.name) && sinceVisitMs(node) >= VISIT_AGAIN_MS);
    const staying = this.#visitors.filter((node) => sinceVisitMs(node) < VISIT_MS);
    if (arriving.length === 0 && staying.length === this.#visitors.length) return;
    for (const { name } of arriving) this.#visitedAtMs.set(name, nowMs);
    this.#visitors = [...staying, ...arriving];
    this.#transport.setNodes([...this.#nodes, ...this.#visitors]);
  }

  #departed(): readonly TransportNode[] {
    return (this.#context.store.metadataEntry(DEPARTED_ENTRY)?.split('\n') ?? []).map((line) => {
      const [name, region, peer = ''] = line.split(' ');
      return { name: name as NodeName, region: region as RegionName, peer };
    });
  }

  async #record(nodes: readonly TransportNode[]): Promise<void> {
    const { store } = this.#context;
    const lines = [...this.#departed(), ...nodes].map(({ name, region, peer }) => `${name} ${region} ${peer}`);
    const text = [...new Set(lines)].slice(-DEPARTED_MAX).join('\n');
    if (text !== store.metadataEntry(DEPARTED_ENTRY)) await store.setMetadataEntry(DEPARTED_ENTRY, text);
  }
}
