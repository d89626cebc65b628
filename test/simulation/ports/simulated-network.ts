import type { NodeName } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import { decoded } from '@meridian/core/protocol/messages.testing';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import type { WireMessage } from '@meridian/core/protocol/wire';
import type {
  Lane,
  SpokenVersions,
  Transport,
  TransportHandler,
  TransportNode,
} from '@meridian/server/ports/transport';
import type { Trace } from '../cluster/trace.ts';
import type { SeededRandom } from './seeded-random.ts';
import { SimulatedWires } from './simulated-wires.ts';
import type { VirtualTime } from './virtual-time.ts';

/** How likely the network loses, repeats or reorders messages, and how much their delays vary. */
export interface Weather {
  readonly loss: number;
  readonly duplication: number;
  readonly reordering: number;
  readonly jitterMs: number;
}

export const CALM: Weather = { loss: 0, duplication: 0, reordering: 0, jitterMs: 1 };

const RECONNECT_MS_MAX = 800;
/** How long it may take until one end of a cut connection notices. */
const NOTICE_MS_MAX = 4_000;

/** The defaults of the network's hooks. While they are in place, no message is decoded for them. */
const NEVER_LOST = (): boolean => false;
const UNWATCHED = (): undefined => undefined;

class Link {
  isUp = false;
  lastArrivalMs: Record<'urgent' | 'bulk', number> = { urgent: 0, bulk: 0 };
  /** Of the protocol. */
  version = PROTOCOL_VERSION;
  /** The oldest version that the sender accepted when it connected. */
  oldestVersion = PROTOCOL_VERSION_MIN;
}

/** The way from one node to another. Each connection gives it a new link. */
interface Direction {
  link: Link;
  isCut: boolean;
}

/** The network of a simulated cluster: links with delays, between processes that may restart. */
export class SimulatedNetwork {
  readonly #time: VirtualTime;
  readonly #random: SeededRandom;
  readonly #trace: Trace;
  readonly #endpoints = new Map<NodeName, SimulatedTransport>();
  /** By sender, and then by receiver. One key made of both names would have to be built several times for each message. */
  readonly #directions = new Map<NodeName, Map<NodeName, Direction>>();
  readonly wires: SimulatedWires;
  weather: Weather = CALM;
  /** How long a message takes one way, without jitter. */
  delayMs: (from: NodeName, to: NodeName) => number;
  /** Messages that are always lost. */
  isLost: (from: NodeName, to: NodeName, message: Message) => boolean = NEVER_LOST;
  /** Asked when a message is about to arrive. With a promise, it arrives once that resolves, unless its connection has broken by then. */
  heldUntil: (from: NodeName, to: NodeName, message: Message, lane: Lane) => Promise<void> | undefined = UNWATCHED;
  /** Called with every message that a node sends, even if it is lost. */
  inspect: (from: NodeName, to: NodeName, message: Message) => void = UNWATCHED;
  /** How much longer than an urgent message one of the bulk lane takes. */
  bulkDelayMs = 0;
  /** The messages of the bulk lane. Tests that put their own function in place of `send` need not pass the lane on. */
  readonly inBulkLane = new WeakSet<WireMessage>();
  /** Nodes whose names resolve to an old address. They reach their peers, but those that dial them get no connection. */
  readonly staleAddresses = new Set<NodeName>();
  /** The addresses of the nodes that have moved to another machine. */
  readonly newAddresses = new Map<NodeName, string>();
  delivered = 0;

  constructor(
    time: VirtualTime,
    random: SeededRandom,
    trace: Trace,
    delayMs: (from: NodeName, to: NodeName) => number,
    regionOf: (node: NodeName) => number = () => 0,
  ) {
    this.wires = new SimulatedWires(time, regionOf);
    this.#time = time;
    this.#random = random;
    this.#trace = trace;
    this.delayMs = delayMs;
  }

  /** `whenAwake` delays what arrives while the process is paused. */
  transport(node: NodeName, whenAwake?: (fire: () => void) => void): SimulatedTransport {
    return new SimulatedTransport(this, node, whenAwake);
  }

  link(from: NodeName, to: NodeName): Link {
    return this.#direction(from, to).link;
  }

  #direction(from: NodeName, to: NodeName): Direction {
    const known = this.#directions.get(from)?.get(to);
    if (known) return known;
    const direction = { link: new Link(), isCut: false };
    this.#directions.set(from, new Map(this.#directions.get(from)).set(to, direction));
    return direction;
  }

  attach(transport: SimulatedTransport): void {
    this.#endpoints.set(transport.node, transport);
    for (const other of this.#endpoints.keys()) {
      if (other === transport.node) continue;
      if (!this.#isCut(transport.node, other) && !this.#isCut(other, transport.node)) transport.awaitedPeers.add(other);
      this.#connectSoon(transport.node, other);
    }
  }

  /** The two nodes have connected, or a dial between them would fail. */
  #stopAwaiting(left: NodeName, right: NodeName): void {
    this.#endpoints.get(left)?.awaitedPeers.delete(right);
    this.#endpoints.get(right)?.awaitedPeers.delete(left);
  }

  detach(transport: SimulatedTransport, reason: string): void {
    if (this.#endpoints.get(transport.node) !== transport) return;
    this.#endpoints.delete(transport.node);
    for (const other of this.#endpoints.keys()) {
      this.#stopAwaiting(transport.node, other);
      this.#disconnect(transport.node, other, reason);
    }
  }

  /** Like `detach`, after all sent messages have arrived. */
  async detachInOrder(transport: SimulatedTransport, reason: string): Promise<void> {
    const arrivals = [...this.#endpoints.keys()].flatMap((other) =>
      Object.values(this.link(transport.node, other).lastArrivalMs),
    );
    await this.#time.sleep(Math.max(0, Math.max(...arrivals) - this.#time.nowMs));
    this.detach(transport, reason);
  }

  /** Cuts one direction. Call it for both to separate two nodes. */
  cut(from: NodeName, to: NodeName): void {
    this.#direction(from, to).isCut = true;
    this.#stopAwaiting(from, to);
    this.#time.at(this.#random.between(0, NOTICE_MS_MAX), () => {
      if (this.#isCut(from, to)) this.#disconnect(from, to, 'no answer');
    });
  }

  heal(): void {
    for (const ofSender of this.#directions.values())
      for (const direction of ofSender.values()) direction.isCut = false;
    const nodes = [...this.#endpoints.keys()];
    for (const from of nodes) for (const to of nodes) if (from < to) this.#connectSoon(from, to);
  }

  /** Repairs both directions. */
  fix(one: NodeName, other: NodeName): void {
    this.#direction(one, other).isCut = false;
    this.#direction(other, one).isCut = false;
    this.#connectSoon(one, other);
  }

  #isCut(from: NodeName, to: NodeName): boolean {
    return this.#direction(from, to).isCut;
  }

  #connectSoon(left: NodeName, right: NodeName): void {
    this.#time.at(this.#random.between(1, RECONNECT_MS_MAX), () => this.#connect(left, right));
  }

  #connect(left: NodeName, right: NodeName): void {
    const a = this.#endpoints.get(left);
    const b = this.#endpoints.get(right);
    if (!a || !b || this.link(left, right).isUp) return;
    if (this.#isCut(left, right) || this.#isCut(right, left)) return;
    // The node with the smaller name dials.
    if (this.staleAddresses.has(left < right ? right : left)) return;
    this.#stopAwaiting(left, right);
    if (!(left < right ? this.#knowsAddress(a, right) : this.#knowsAddress(b, left))) {
      this.#connectSoon(left, right);
      return;
    }
    const version = Math.min(a.newestVersion, b.newestVersion);
    if (version < Math.max(a.oldestVersion, b.oldestVersion)) return;
    this.#direction(left, right).link = new Link();
    this.#direction(right, left).link = new Link();
    Object.assign(this.link(left, right), { isUp: true, version, oldestVersion: a.oldestVersion });
    Object.assign(this.link(right, left), { isUp: true, version, oldestVersion: b.oldestVersion });
    this.#trace.add(`${this.#time.nowMs} up ${left} ${right}`);
    a.take((handler) => handler.onUp(right, version));
    b.take((handler) => handler.onUp(left, version));
  }

  #knowsAddress({ nodes }: SimulatedTransport, node: NodeName): boolean {
    const address = this.newAddresses.get(node);
    return !address || !nodes || nodes.some(({ name, peer }) => name === node && peer === address);
  }

  #disconnect(left: NodeName, right: NodeName, reason: string): void {
    if (!this.link(left, right).isUp) return;
    this.link(left, right).isUp = false;
    this.link(right, left).isUp = false;
    this.#trace.add(`${this.#time.nowMs} down ${left} ${right}`);
    this.#endpoints.get(left)?.take((handler) => handler.onDown(right, reason));
    this.#endpoints.get(right)?.take((handler) => handler.onDown(left, reason));
    this.#connectSoon(left, right);
  }

  /** The protocol versions of the running nodes that `node` can reach. */
  versionsAround(node: NodeName): ReadonlyMap<NodeName, SpokenVersions> {
    return new Map(
      [...this.#endpoints]
        .filter(([other]) => other !== node && !this.#isCut(node, other) && !this.#isCut(other, node))
        .map(([other, { oldestVersion, newestVersion }]) => [other, { oldest: oldestVersion, newest: newestVersion }]),
    );
  }

  /** Closes connections whose protocol version this node has stopped accepting. */
  cutOffOlder({ node, oldestVersion }: SimulatedTransport): void {
    for (const other of this.#endpoints.keys())
      if (this.link(node, other).version < oldestVersion) this.#disconnect(node, other, 'its version is too old');
  }

  /** Breaks a connection. Messages on their way are lost. */
  breakConnection(left: NodeName, right: NodeName): void {
    this.#disconnect(left, right, 'reset');
  }

  /** Tells one node that a connection has broken. The other does not notice, and gets what is on its way. */
  breakOneEnd(node: NodeName, other: NodeName): void {
    this.#endpoints.get(node)?.take((handler) => handler.onDown(other, 'reset'));
  }

  send(from: NodeName, to: NodeName, message: WireMessage): boolean {
    const link = this.link(from, to);
    if (!link.isUp) return false;
    if (this.inspect !== UNWATCHED) this.inspect(from, to, decoded(message));
    const { loss, duplication } = this.weather;
    if (this.#isCut(from, to)) return true;
    if ((this.isLost !== NEVER_LOST && this.isLost(from, to, decoded(message))) || this.#random.chance(loss))
      return true;
    this.#deliverLater(link, from, to, message);
    if (this.#random.chance(duplication)) this.#deliverLater(link, from, to, message);
    return true;
  }

  #deliverLater(link: Link, from: NodeName, to: NodeName, message: WireMessage): void {
    const { reordering, jitterMs } = this.weather;
    let atMs = this.wires.leavesAtMs(from, to, message) + this.delayMs(from, to) + this.#random.between(0, jitterMs);
    const lane = this.inBulkLane.has(message) ? 'bulk' : 'urgent';
    if (lane === 'bulk') atMs += this.bulkDelayMs;
    if (this.#random.chance(reordering)) atMs += this.#random.between(0, 20 * jitterMs);
    else atMs = Math.max(atMs, link.lastArrivalMs[lane]);
    link.lastArrivalMs[lane] = Math.max(atMs, link.lastArrivalMs[lane]);
    const arrive = (): void => {
      // The connection broke while the message was on its way.
      if (this.link(from, to) !== link || !link.isUp || this.#isCut(from, to)) return;
      this.delivered += 1;
      this.#trace.add(this.#time.nowMs, from, '>', to, message[0], message[1]);
      this.#endpoints.get(to)?.take((handler) => handler.onMessage(from, message));
    };
    this.#time.at(atMs - this.#time.nowMs, () => {
      const held = this.heldUntil === UNWATCHED ? undefined : this.heldUntil(from, to, decoded(message), lane);
      if (held) void held.then(() => this.#time.at(0, arrive));
      else arrive();
    });
  }
}

/** One process's end of the network. */
export class SimulatedTransport implements Transport {
  /** `undefined` while the node goes by its cluster file alone. */
  nodes: readonly TransportNode[] | undefined;
  readonly node: NodeName;
  readonly #network: SimulatedNetwork;
  readonly #whenAwake: (fire: () => void) => void;
  /** The peers that were reachable at this process's start, and have yet to connect. */
  readonly awaitedPeers = new Set<NodeName>();
  handler: TransportHandler | undefined;
  /** The newest protocol version that the node supports. */
  newestVersion = PROTOCOL_VERSION;
  oldestVersion = PROTOCOL_VERSION_MIN;

  constructor(network: SimulatedNetwork, node: NodeName, whenAwake: (fire: () => void) => void = (fire) => fire()) {
    this.#network = network;
    this.node = node;
    this.#whenAwake = whenAwake;
  }

  /** Delivers an event or a message to the node. */
  take(deliver: (handler: TransportHandler) => void): void {
    this.#whenAwake(() => {
      if (this.handler) deliver(this.handler);
    });
  }

  start(handler: TransportHandler): Promise<void> {
    this.handler = handler;
    this.#network.attach(this);
    return Promise.resolve();
  }

  stop(): Promise<void> {
    this.handler = undefined;
    return this.#network.detachInOrder(this, 'stopped');
  }

  kill(reason: string): void {
    this.handler = undefined;
    this.#network.detach(this, reason);
  }

  send(to: NodeName, message: WireMessage, lane?: Lane): boolean {
    if (lane === 'bulk') this.#network.inBulkLane.add(message);
    return this.handler !== undefined && this.#network.send(this.node, to, message);
  }

  requireVersion(version: number): void {
    this.oldestVersion = Math.max(this.oldestVersion, version);
    this.#network.cutOffOlder(this);
  }

  oldestVersionOf(node: NodeName): number | undefined {
    return this.#network.link(node, this.node).oldestVersion;
  }

  askVersions(): ReturnType<Transport['askVersions']> {
    return Promise.resolve(this.#network.versionsAround(this.node));
  }

  isUp(node: NodeName): boolean {
    return this.#network.link(this.node, node).isUp;
  }

  isAwaitingPeers(): boolean {
    return this.awaitedPeers.size > 0;
  }

  /** To a node, a detour is a new connection with a longer delay. Other faults make those. */
  relayTo(): undefined {
    return undefined;
  }

  /** The simulated network connects all nodes that run. These matter only for `newAddresses`. */
  setNodes(nodes: readonly TransportNode[]): void {
    this.nodes = nodes;
  }

  bufferedBytes(): number {
    return 0;
  }
}
