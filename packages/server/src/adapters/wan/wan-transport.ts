import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { mayRelay } from '@meridian/core/cluster/placement/relays';
import { messageBytes } from '@meridian/core/protocol/message-bytes';
import { decodeIfKind, encodeMessage, type WireMessage } from '@meridian/core/protocol/wire';
import type { Clock } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import type { Lane, Transport, TransportHandler, TransportNode } from '../../ports/transport.ts';
import { WanLink } from './wan-link.ts';
import { type RttTable, WanNetwork, type WanStatus } from './wan-network.ts';

export interface WanOptions {
  /** This node's region. */
  readonly region: RegionName;
  /** All regions of the cluster. A request to change the simulated links may only name these. */
  readonly regions: readonly RegionName[];
  readonly regionOf: (node: NodeName) => RegionName;
  /** The initial round-trip times. Unlisted region pairs have no delay. */
  readonly rtt: RttTable;
  /** The round-trip time to a region that joins later. Default: no delay. */
  readonly rttMs?: (one: RegionName, other: RegionName) => number;
  readonly clock: Clock;
  readonly random: Random;
  /** The regions whose nodes may relay connections for other nodes. Default: all. */
  readonly relayRegions?: readonly string[] | undefined;
  /** The maximum number of bytes in flight to one peer. */
  readonly bytesMax?: number;
}

/** A link of 1 Mbit/s carries this many bytes per millisecond. */
const BYTES_PER_MS_OF_MBIT = 125;
const BYTES_MAX = 64 * 1024 * 1024;
/** TCP's minimum retransmission timeout. RFC 6298 specifies one second, but Linux uses 200 ms. */
const RETRANSMISSION_MS = 200;

/**
 * Simulates a WAN between regions, for nodes that run on one machine. Each node delays its own outgoing messages:
 * - *Latency.* A message is delayed by half a round trip. Both nodes use the same table, so together they add a full round trip.
 * - *Network partition (`split`).* Nothing passes in either direction, messages in flight are lost, and the peer is
 * reported as down until the link is healed.
 * - *One-way cut (`oneWay`).* Messages in one direction are lost silently, and the peer stays up. After healing, it is
 * reported as down and up again, as if TCP had reconnected. If the real connection drops before that, the peer stays
 * down until healing, because a connection cannot be established over a one-way link.
 * - *Cut.* Only the direct link is down. If a third node reaches both ends and may relay, the peer is reported as down and
 * immediately up again, with the delays and limits of the relayed route. The bytes do not really pass through the third node.
 * - *Bandwidth.* All traffic from this node to a region shares one queue, as at a router. Compression is not taken into account.
 * - *Loss.* TCP retransmits lost packets, which delays later packets. A "lost" message and all messages behind
 * it in its lane (urgent or bulk) are therefore late by 200 ms plus a round trip. Order is preserved.
 * Messages within a region are delivered immediately, unless the region has a round-trip time of its
 * own. When the transport stops, messages in flight are lost.
 */
export class WanTransport implements Transport {
  readonly #inner: Transport;
  readonly #options: WanOptions;
  readonly #network: WanNetwork;
  readonly #links = new Map<NodeName, Record<'urgent' | 'bulk', WanLink>>();
  /** For each region, the time at which its link will have sent everything that is queued. */
  readonly #freeAtMs = new Map<RegionName, number>();
  /** The relay of each peer that is reported as up although its link is cut. */
  readonly #relayByPeer = new Map<NodeName, NodeName>();
  /** The regions of the nodes in the layouts passed to `setNodes`. */
  readonly #regionByNode = new Map<NodeName, RegionName>();
  /** The protocol version of each peer that the inner transport reports as up. */
  readonly #connectedVersions = new Map<NodeName, number>();
  /** The connected peers that this transport reports as up. */
  readonly #reportedUp = new Set<NodeName>();
  #handler: TransportHandler | undefined;

  constructor(inner: Transport, options: WanOptions) {
    this.#inner = inner;
    this.#options = options;
    this.#network = new WanNetwork(options.region, options.regions, options.rtt);
  }

  start(handler: TransportHandler): Promise<void> {
    this.#handler = handler;
    return this.#inner.start({
      onUp: (node, version) => {
        this.#connectedVersions.set(node, version);
        this.#updateRoutes();
      },
      onDown: (node, reason) => {
        this.#connectedVersions.delete(node);
        this.#reportDown(node, reason);
        this.#updateRoutes();
      },
      onRejected: (node, rejection) => handler.onRejected?.(node, rejection),
      gradeOf: (node) => handler.gradeOf?.(node) ?? 0,
      onPartialMessage: (from) => {
        if (this.#canReceiveFrom(from)) handler.onPartialMessage?.(from);
      },
      onMessage: (from, message) => {
        // A pong (the response to a ping) may carry a change of the simulated links that was requested at another node
        // (see `apply`).
        const links = decodeIfKind('pong', message)?.changedLinks;
        if (links !== undefined) this.#applyLocally(JSON.parse(links));
        else if (this.#canReceiveFrom(from)) handler.onMessage(from, message);
      },
    });
  }

  stop(): Promise<void> {
    for (const node of this.#links.keys()) this.#dropInFlight(node);
    return this.#inner.stop();
  }

  send(to: NodeName, message: WireMessage, lane: Lane = 'urgent'): boolean {
    if (!this.#reportedUp.has(to)) return false;
    const region = this.#regionOf(to);
    if (this.#network.isCutOneWay(this.#network.region, region)) return true;
    const link = this.#linkTo(to)[lane === 'bulk' ? lane : 'urgent'];
    const delayMs = this.#delayMs(to, message);
    return delayMs === 0 && link.bytes === 0 ? this.#inner.send(to, message, lane) : link.send(message, delayMs);
  }

  takeUnknownCallers(): readonly NodeName[] {
    return this.#inner.takeUnknownCallers?.() ?? [];
  }

  isAwaitingPeers(): boolean {
    return this.#inner.isAwaitingPeers?.() ?? false;
  }

  isFailing(node: NodeName): boolean {
    return this.#inner.isFailing?.(node) ?? false;
  }

  relayTo(node: NodeName): NodeName | undefined {
    return this.#relayByPeer.get(node) ?? this.#inner.relayTo(node);
  }

  isUp(node: NodeName): boolean {
    return this.#reportedUp.has(node);
  }

  bufferedBytes(node: NodeName): number {
    const link = this.#links.get(node);
    return (link ? link.urgent.bytes + link.bulk.bytes : 0) + this.#inner.bufferedBytes(node);
  }

  setNodes(nodes: readonly TransportNode[]): void {
    for (const { name, region } of nodes) this.#regionByNode.set(name, region);
    const { region: ownRegion, rttMs = () => 0 } = this.#options;
    this.#network.updateRegions([...new Set([ownRegion, ...nodes.map(({ region }) => region)])], rttMs);
    this.#inner.setNodes(nodes);
  }

  get newestVersion(): number {
    return this.#inner.newestVersion;
  }

  requireVersion(version: number): void {
    this.#inner.requireVersion(version);
  }

  oldestVersionOf(node: NodeName): number | undefined {
    return this.#inner.oldestVersionOf(node);
  }

  askVersions(): ReturnType<Transport['askVersions']> {
    return this.#inner.askVersions();
  }

  status(): WanStatus {
    return this.#network.status();
  }

  /**
   * Applies the body of `POST /admin/wan`: `{"split": [["a","b"]], "oneWay"?: true}`, `{"cut": [["a","b"]]}`, `{"heal": true}`,
   * `{"rtt": {"a|b": 120}}`, `{"mbit": {"a|b": 10}}`, `{"loss": 0.01}`, or a combination. Applies the whole change, or returns
   * why it is invalid. With `"everywhere": true`, the other nodes apply it too, including those behind a cut link.
   */
  apply(change: unknown): string | undefined {
    const { everywhere = false, ...links } = Object(change) as { readonly everywhere?: unknown };
    if (typeof everywhere !== 'boolean') return 'The field "everywhere" must be true or false.';
    const problem = this.#applyLocally(everywhere ? links : change);
    if (problem !== undefined || !everywhere) return problem;
    // The change travels as an extra field of a pong, on the real transport, so that no simulated failure can block it.
    const message = encodeMessage({ kind: 'pong', wallMs: 0, changedLinks: JSON.stringify(links) });
    for (const node of this.#connectedVersions.keys()) this.#inner.send(node, message);
    return undefined;
  }

  #applyLocally(change: unknown): string | undefined {
    const peersCutOneWayBefore = new Set([...this.#reportedUp].filter((node) => this.#isCutOneWay(node)));
    const problem = this.#network.apply(change);
    if (problem !== undefined) return problem;
    for (const node of [...this.#connectedVersions.keys()]) {
      const isSplit = this.#network.isPartitionedFrom(this.#regionOf(node));
      if (isSplit) this.#reportDown(node, 'split');
      else if (peersCutOneWayBefore.has(node) && !this.#isCutOneWay(node))
        this.#reportDown(node, 'the link was cut one way');
    }
    this.#updateRoutes();
    return undefined;
  }

  /** Reports every connected peer that has a route as up. A peer whose route has changed is first reported as down. */
  #updateRoutes(): void {
    for (const node of [...this.#connectedVersions.keys()]) {
      const isCut = this.#network.isLinkCut(this.#regionOf(node));
      const via = isCut ? this.#chooseRelay(node) : undefined;
      if (via !== this.#relayByPeer.get(node) || (isCut && !via))
        this.#reportDown(node, isCut ? 'the link is cut' : 'the link is back');
      if (!this.#canConnect(node) || (isCut && !via)) continue;
      if (via) this.#relayByPeer.set(node, via);
      this.#reportUp(node);
    }
  }

  /** Both ends choose the same relay, provided that they reach the same nodes. */
  #chooseRelay(node: NodeName): NodeName | undefined {
    const ends = [this.#network.region, this.#regionOf(node)] as const;
    return [...this.#connectedVersions.keys()].sort().find((relay) => {
      const region = this.#regionOf(relay);
      const reachesBoth = !ends.includes(region) && ends.every((end) => this.#network.isLinkUp(end, region));
      return reachesBoth && mayRelay(region, ends, this.#options.relayRegions);
    });
  }

  #delayMs(to: NodeName, message: WireMessage): number {
    const [region, via] = [this.#regionOf(to), this.#relayByPeer.get(to)];
    const nextHopRegion = via ? this.#regionOf(via) : region;
    const rttMs = this.#network.rttMs(nextHopRegion) + (via ? this.#network.rttMs(region, nextHopRegion) : 0);
    const mbit = Math.min(
      this.#network.mbit(nextHopRegion),
      via ? this.#network.mbit(region, nextHopRegion) : Number.POSITIVE_INFINITY,
    );
    const { loss } = this.#network;
    const isLost = loss > 0 && region !== this.#network.region && this.#options.random.uint32() / 2 ** 32 < loss;
    return this.#queueMs(nextHopRegion, mbit, message) + rttMs / 2 + (isLost ? RETRANSMISSION_MS + rttMs : 0);
  }

  /** The time until the last byte of the message has been sent. */
  #queueMs(nextHopRegion: RegionName, mbit: number, message: WireMessage): number {
    if (mbit === Number.POSITIVE_INFINITY) return 0;
    const nowMs = this.#options.clock.monotonicMs();
    const freeAtMs =
      Math.max(nowMs, this.#freeAtMs.get(nextHopRegion) ?? nowMs) +
      messageBytes(message) / (mbit * BYTES_PER_MS_OF_MBIT);
    this.#freeAtMs.set(nextHopRegion, freeAtMs);
    return freeAtMs - nowMs;
  }

  #canConnect(node: NodeName): boolean {
    return !this.#network.isPartitionedFrom(this.#regionOf(node)) && !this.#isCutOneWay(node);
  }

  #canReceiveFrom(node: NodeName): boolean {
    return this.#reportedUp.has(node) && !this.#network.isCutOneWay(this.#regionOf(node), this.#network.region);
  }

  #isCutOneWay(node: NodeName): boolean {
    const region = this.#regionOf(node);
    return (
      this.#network.isCutOneWay(this.#network.region, region) || this.#network.isCutOneWay(region, this.#network.region)
    );
  }

  #reportUp(node: NodeName): void {
    const version = this.#connectedVersions.get(node);
    if (version === undefined || this.#reportedUp.has(node)) return;
    this.#reportedUp.add(node);
    this.#handler?.onUp(node, version);
  }

  #reportDown(node: NodeName, reason: string): void {
    this.#dropInFlight(node);
    this.#relayByPeer.delete(node);
    if (this.#reportedUp.delete(node)) this.#handler?.onDown(node, reason);
  }

  #dropInFlight(node: NodeName): void {
    for (const link of Object.values(this.#links.get(node) ?? {})) link.clear();
  }

  #linkTo(node: NodeName): Record<'urgent' | 'bulk', WanLink> {
    const known = this.#links.get(node);
    if (known) return known;
    const { clock, bytesMax = BYTES_MAX } = this.#options;
    const newLink = (lane: Lane): WanLink =>
      new WanLink(clock, bytesMax, (message) => this.#deliver(node, message, lane));
    const link = { urgent: newLink('urgent'), bulk: newLink('bulk') };
    this.#links.set(node, link);
    return link;
  }

  /**
   * Passes a delayed message to the real transport. Returns false if it must be retried because that transport's buffer
   * is full. A message that is rejected although nothing is buffered would be rejected forever, so it is dropped.
   */
  #deliver(node: NodeName, message: WireMessage, lane: Lane): boolean {
    return this.#inner.send(node, message, lane) || !this.#inner.isUp(node) || this.#inner.bufferedBytes(node) === 0;
  }

  #regionOf(node: NodeName): RegionName {
    return this.#regionByNode.get(node) ?? this.#options.regionOf(node);
  }
}
