import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { changedLinks, EXTRA, extraOf, withExtras } from '@meridian/core/protocol/extra-fields';
import { type Message, PONG, type Pong } from '@meridian/core/protocol/messages';
import type { Clock } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import type { Transport, TransportHandler, TransportNode } from '../../ports/transport.ts';
import { WanLink } from './wan-link.ts';
import { type RttTable, WanNetwork, type WanStatus } from './wan-network.ts';

export interface WanOptions {
  /** Where this node is. */
  readonly region: RegionName;
  /** All regions of the cluster. A change may only name these. */
  readonly regions: readonly RegionName[];
  readonly regionOf: (node: NodeName) => RegionName;
  /** The first round trips. Pairs that it does not contain have no delay. */
  readonly rtt: RttTable;
  /** The round trip to a region that joins later. The default is no delay. */
  readonly rttMs?: (one: RegionName, other: RegionName) => number;
  readonly clock: Clock;
  readonly random: Random;
  /** How much may be on its way to one peer. */
  readonly bytesMax?: number;
}

const BYTES_MAX = 64 * 1024 * 1024;
/**
 * The shortest time after which TCP repeats what was not acknowledged. RFC 6298 says a second, but Linux uses 200 ms.
 */
const RETRANSMISSION_MS = 200;

/**
 * Simulates the distance between regions for nodes on one machine. Each node delays what it sends itself:
 * - *Distance.* A message waits for half a round trip. Both nodes use the same table, so together they delay a whole one.
 * - *Split.* Nothing passes in either direction, messages on their way are lost, and the peer is reported as down until
 *   the link is healed. A split in one direction is not reported: messages that way are lost, as on a network that
 *   fails silently. If the connection is lost meanwhile, the peer stays down until the link is healed, because nobody
 *   can connect over half a link. If it is not lost, the peer is reported as down and up again after the healing, as if
 *   TCP had reconnected.
 * - *Loss.* TCP repeats lost packets, and delays what follows them. So a "lost" message and all behind it on its link
 *   are late by 200 ms and a round trip. The order stays.
 *
 * Messages within a region pass at once, unless it has a round trip of its own. When the transport stops, messages on
 * their way are lost.
 */
export class WanTransport implements Transport {
  readonly #inner: Transport;
  readonly #options: WanOptions;
  readonly #network: WanNetwork;
  readonly #links = new Map<NodeName, WanLink>();
  /** Where nodes are that have joined. */
  readonly #joined = new Map<NodeName, RegionName>();
  /** The protocol version of each peer that the inner transport reports as up. */
  readonly #connected = new Map<NodeName, number>();
  /** Those of them that this transport reports as up. */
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
        this.#connected.set(node, version);
        if (this.#isOpen(node)) this.#reportUp(node);
      },
      onDown: (node, reason) => {
        this.#connected.delete(node);
        this.#reportDown(node, reason);
      },
      onRefused: (node, refusal) => handler.onRefused?.(node, refusal),
      onPartialMessage: (from) => {
        if (this.#canReceiveFrom(from)) handler.onPartialMessage?.(from);
      },
      onMessage: (from, message) => {
        const links = message[0] === PONG ? extraOf(message, EXTRA.links, changedLinks) : undefined;
        if (links !== undefined) this.#change(JSON.parse(links));
        else if (this.#canReceiveFrom(from)) handler.onMessage(from, message);
      },
    });
  }

  stop(): Promise<void> {
    for (const link of this.#links.values()) link.clear();
    return this.#inner.stop();
  }

  send(to: NodeName, message: Message): boolean {
    if (!this.#reportedUp.has(to)) return false;
    const region = this.#regionOf(to);
    if (this.#network.isCut(this.#network.region, region)) return true;
    const link = this.#linkTo(to);
    const delayMs = this.#delayMs(region);
    return delayMs === 0 && link.bytes === 0 ? this.#inner.send(to, message) : link.send(message, delayMs);
  }

  isUp(node: NodeName): boolean {
    return this.#reportedUp.has(node);
  }

  bufferedBytes(node: NodeName): number {
    return (this.#links.get(node)?.bytes ?? 0) + this.#inner.bufferedBytes(node);
  }

  follow(nodes: readonly TransportNode[]): void {
    for (const { name, region } of nodes) this.#joined.set(name, region);
    const { region: own, rttMs = () => 0 } = this.#options;
    this.#network.follow([...new Set([own, ...nodes.map(({ region }) => region)])], rttMs);
    this.#inner.follow(nodes);
  }

  get newestVersion(): number {
    return this.#inner.newestVersion;
  }

  requireVersion(version: number): void {
    this.#inner.requireVersion(version);
  }

  askVersions(): ReturnType<Transport['askVersions']> {
    return this.#inner.askVersions();
  }

  status(): WanStatus {
    return this.#network.status();
  }

  /**
   * Takes the body of `POST /admin/wan`: `{"split": [["a","b"]], "oneWay"?: true}`, `{"heal": true}`, `{"rtt": {"a|b":
   * 120}}`, `{"loss": 0.01}`, or several of them. Makes the whole change, or returns what is wrong with it. With `"everywhere":
   * true`, the other nodes make it too, also those behind a link that is cut.
   */
  apply(change: unknown): string | undefined {
    const { everywhere = false, ...links } = Object(change) as { readonly everywhere?: unknown };
    if (typeof everywhere !== 'boolean') return 'The field "everywhere" must be true or false.';
    const problem = this.#change(everywhere ? links : change);
    if (problem !== undefined || !everywhere) return problem;
    const pong: Pong = [PONG, 0];
    const message = withExtras(pong, [[EXTRA.links, JSON.stringify(links)]]);
    for (const node of this.#connected.keys()) this.#inner.send(node, message);
    return undefined;
  }

  #change(change: unknown): string | undefined {
    const cutBefore = new Set([...this.#reportedUp].filter((node) => this.#isCutOneWay(node)));
    const problem = this.#network.apply(change);
    if (problem !== undefined) return problem;
    for (const node of [...this.#connected.keys()]) {
      const isSplit = this.#network.isSplit(this.#regionOf(node));
      if (isSplit) this.#reportDown(node, 'split');
      else if (cutBefore.has(node) && !this.#isCutOneWay(node)) this.#reportDown(node, 'the link was cut one way');
      if (this.#isOpen(node)) this.#reportUp(node);
    }
    return undefined;
  }

  #delayMs(region: RegionName): number {
    const rttMs = this.#network.rttMs(region);
    const { loss } = this.#network;
    const isLost = loss > 0 && region !== this.#network.region && this.#options.random.uint32() / 2 ** 32 < loss;
    return rttMs / 2 + (isLost ? RETRANSMISSION_MS + rttMs : 0);
  }

  #isOpen(node: NodeName): boolean {
    return !this.#network.isSplit(this.#regionOf(node)) && !this.#isCutOneWay(node);
  }

  #canReceiveFrom(node: NodeName): boolean {
    return this.#reportedUp.has(node) && !this.#network.isCut(this.#regionOf(node), this.#network.region);
  }

  #isCutOneWay(node: NodeName): boolean {
    const region = this.#regionOf(node);
    return this.#network.isCut(this.#network.region, region) || this.#network.isCut(region, this.#network.region);
  }

  #reportUp(node: NodeName): void {
    const version = this.#connected.get(node);
    if (version === undefined || this.#reportedUp.has(node)) return;
    this.#reportedUp.add(node);
    this.#handler?.onUp(node, version);
  }

  #reportDown(node: NodeName, reason: string): void {
    this.#links.get(node)?.clear();
    if (this.#reportedUp.delete(node)) this.#handler?.onDown(node, reason);
  }

  #linkTo(node: NodeName): WanLink {
    const known = this.#links.get(node);
    if (known) return known;
    const link = new WanLink(this.#options.clock, this.#options.bytesMax ?? BYTES_MAX, (message) =>
      this.#pass(node, message),
    );
    this.#links.set(node, link);
    return link;
  }

  /**
   * Whether the message is done with. If it is refused although nothing waits, it would be refused forever, so it is dropped.
   */
  #pass(node: NodeName, message: Message): boolean {
    return this.#inner.send(node, message) || !this.#inner.isUp(node) || this.#inner.bufferedBytes(node) === 0;
  }

  #regionOf(node: NodeName): RegionName {
    return this.#joined.get(node) ?? this.#options.regionOf(node);
  }
}
