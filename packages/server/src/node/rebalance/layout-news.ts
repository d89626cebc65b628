import { LAYOUT_NAME, type RunningLayout } from '@meridian/core/definitions/layout-definition';
import { definitionKey } from '@meridian/core/definitions/namespace-definition';
import type { NodeName } from '@meridian/core/ids';
import type { LayoutNode } from '@meridian/core/placement/layout';
import { FETCH, fetchResult } from '@meridian/core/wire/calls';
import type { Transport } from '../../ports/transport.ts';
import type { NodeContext } from '../context.ts';
import { fingerprintOf } from '../layout/layout-agreement.ts';
import { PING_MS } from '../limits.ts';
import { withoutPromises } from '../namespaces/broadcast-definition.ts';
import { sendRows } from '../store/send-rows.ts';
import { inBackground } from '../timing.ts';

const LAYOUT_KEY = definitionKey(LAYOUT_NAME);
const CALL_TIMEOUT_MS = 5_000;
const AGAIN_MS = 2_000;
/** The node that begins a phase sends it to all others. After this time, their pings say that they have it. */
const REPORTED_MS = 2 * PING_MS;

/**
 * Whether the layout that another node follows fits together with the one of this node:
 * - `ahead`: it is in a later phase, which this node must learn of first.
 * - `behind`: it is more than one phase behind, or knows only its cluster file, and that is not the old layout. It may take other replicas
 *   for a majority.
 */
export type LayoutFit = 'fits' | 'ahead' | 'behind';

/** Sends the layout to nodes that are behind, or do not know that they were retired. They may not reach the majority from which they would learn it. */
export class LayoutNews {
  readonly #context: NodeContext;
  readonly #toldAtMs = new Map<NodeName, number>();
  /** The epoch that this node had at its last tick, and since when. */
  #epoch = 0;
  #epochSinceMs = 0;

  constructor(context: NodeContext) {
    this.#context = context;
  }

  /** `epoch`: that of the other node. */
  fitOf(node: NodeName, epoch: number): LayoutFit {
    const { catalog, peers, hashes } = this.#context;
    const own = catalog.layout.epoch;
    if (epoch === own) return 'fits';
    if (epoch > own) return 'ahead';
    if (epoch < own - 1) return 'behind';
    if (epoch > 0) return 'fits';
    // Nodes that do not know of the change yet have the cluster file of the old layout. Nodes that join have that of the new one, and so may one
    // that was restarted.
    const before = catalog.layout.latest?.running?.before;
    return before && peers.get(node)?.layout?.file === fingerprintOf(before, hashes) ? 'fits' : 'behind';
  }

  /** Called every `PING_MS`. */
  onTick(): void {
    const { catalog, clock, peers, placement, self } = this.#context;
    // A store that was cut off may not reach the majority from which it would learn that it was retired.
    for (const peer of peers.all()) if (peer.isUp && peers.isRetired(peer)) this.tell(peer.node);
    // Nobody listens to a node that has left.
    if (catalog.layout.epoch === 0 || !placement.node(self.node)) return;
    const { epoch } = catalog.layout;
    const nowMs = clock.monotonicMs();
    if (epoch > this.#epoch) this.#epochSinceMs = nowMs;
    this.#epoch = epoch;
    // Before that, only nodes that were behind already are told. Otherwise every node would tell all others.
    const expected = nowMs - this.#epochSinceMs < REPORTED_MS ? epoch - 1 : epoch;
    for (const { node, isUp, progress } of peers.all()) if (isUp && progress.epoch < expected) this.tell(node);
  }

  tell(node: NodeName): void {
    const { clock, log } = this.#context;
    const nowMs = clock.monotonicMs();
    if (nowMs - (this.#toldAtMs.get(node) ?? Number.NEGATIVE_INFINITY) < AGAIN_MS) return;
    this.#toldAtMs.set(node, nowMs);
    inBackground(log, 'sending the layout', this.#send(node));
  }

  async #send(node: NodeName): Promise<void> {
    const { calls, localStore } = this.#context;
    const bytes = await localStore.readBytes(LAYOUT_KEY);
    const options = { requestId: 'layout', level: 'eventual', timeoutMs: CALL_TIMEOUT_MS } as const;
    const row = bytes && withoutPromises({ key: LAYOUT_KEY, bytes });
    if (row) await sendRows(calls, node, [row], options);
  }

  /** Asks a node that is ahead for the layout. */
  async learnFrom(node: NodeName, timeoutMs: number): Promise<void> {
    const { calls, catalog } = this.#context;
    catalog.learnRows(await calls.call(node, 'layout', timeoutMs, [FETCH, [LAYOUT_KEY]], fetchResult));
  }
}

/** Nodes that have left stay connected for so long after the change, to learn that they have left. */
const LEAVING_MS = 10_000;

/** Connects this node to those of the running layout, and disconnects it from those that have left. */
export class LayoutConnections {
  readonly #context: NodeContext;
  readonly #transport: Transport;
  readonly #news: LayoutNews;
  #leaving: readonly LayoutNode[] = [];
  #remaining: readonly LayoutNode[] | undefined;
  #changedAtMs = 0;

  constructor(context: NodeContext, transport: Transport, news: LayoutNews) {
    this.#context = context;
    this.#transport = transport;
    this.#news = news;
  }

  follow({ before, after, phase }: RunningLayout): void {
    const old = before.flatMap(({ nodes }) => nodes);
    const remaining = after.flatMap(({ nodes }) => nodes);
    // A node that moves may have either address until the change is complete.
    const moved = old.filter(({ name, peer }) => !remaining.some((node) => node.name === name && node.peer === peer));
    this.#transport.follow([...remaining, ...moved]);
    this.#remaining = phase === 'stable' ? remaining : undefined;
    this.#leaving = moved.filter(({ name }) => !remaining.some((node) => node.name === name));
    this.#changedAtMs = this.#context.clock.monotonicMs();
    if (phase === 'stable' && !this.#isIn(remaining))
      this.#context.log.info({}, 'this node has left the cluster and can be stopped');
  }

  #isIn(nodes: readonly LayoutNode[]): boolean {
    return nodes.some(({ name }) => name === this.#context.self.node);
  }

  /** Called every `PING_MS`. */
  onTick(): void {
    const remaining = this.#remaining;
    if (!remaining) return;
    if (this.#context.clock.monotonicMs() - this.#changedAtMs >= LEAVING_MS) {
      this.#remaining = undefined;
      this.#transport.follow(remaining);
    } else if (this.#isIn(remaining)) for (const { name } of this.#leaving) this.#news.tell(name);
  }
}
