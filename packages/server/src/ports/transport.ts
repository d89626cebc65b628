import type { NodeName, RegionName } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';

/** A node that the transport connects to. */
export interface TransportNode {
  readonly name: NodeName;
  readonly region: RegionName;
  /** Its address for other nodes, as host:port. */
  readonly peer: string;
}

/** Why a node refuses the connections of this one. */
export interface ConnectionRejection {
  /** A few words for operators. */
  readonly reason: string;
  /** Whether the layout that the other node follows has no node of this name. */
  readonly isStranger: boolean;
  /** Whether the settings of the two nodes do not fit together, such as their secrets. Other causes may lie in the network. */
  readonly isOfSettings?: boolean;
}

/** The protocol versions that a node can use, from the oldest to the newest. */
export interface SpokenVersions {
  readonly oldest: number;
  readonly newest: number;
}

/** Larger than the largest record (node/runtime/limits.ts) with its key, and much smaller than the largest buffer. */
export const MESSAGE_BYTES_MAX = 128 * 1024 * 1024;

/** Each lane has a connection of its own, so that neither a full buffer nor a lost packet of bulk data holds up urgent messages. */
export type Lane = 'urgent' | 'bulk';

/** Turns a message into bytes and back, so that the node can send a large one in fragments. */
export interface MessageCodec {
  pack(message: Message): Uint8Array;
  /** The message may keep views on `bytes`. @throws MalformedBytes */
  unpack(bytes: Uint8Array): Message;
}

export interface TransportHandler {
  /**
   * A connection is open, and both ends have proved that they know the cluster's secret. It uses `version`, the newest protocol
   * version that both speak. Called again after each reconnect.
   */
  onUp(node: NodeName, version: number): void;
  /** Called once for each `onUp`. Messages that the peer has not answered may or may not have arrived. */
  onDown(node: NodeName, reason: string): void;
  /** Called when the node begins to refuse this one, for another reason than before, or does not any more (`undefined`). */
  onRejected?(node: NodeName, rejection: ConnectionRejection | undefined): void;
  /** How well a node delivers: the lower, the better. The best is tried first as a relay. */
  gradeOf?(node: NodeName): number;
  /** A fragment of a large message has arrived. It shows that the peer is alive, because its other messages have to wait. */
  onPartialMessage?(from: NodeName): void;
  /** The messages of one lane arrive in the order of sending. One may be missing or come twice. The handler may keep its byte arrays. */
  onMessage(from: NodeName, message: Message): void;
}

/**
 * Sends messages between the nodes of a cluster. Messages that are sent to a peer in one tick go out together. After `stop` has
 * resolved, the handler is not called.
 */
export interface Transport {
  /** The newest version of the protocol that this end speaks. */
  readonly newestVersion: number;
  start(handler: TransportHandler): Promise<void>;
  stop(): Promise<void>;
  /**
   * Returns `false` if the peer is not connected, or `bytesBufferedMax` bytes wait for it already. The message is dropped then.
   * `true` does not promise that it arrives. The default lane is `urgent`.
   */
  send(to: NodeName, message: Message, lane?: Lane): boolean;
  isUp(node: NodeName): boolean;
  /** The third node that carries the connection to this one, while there is no direct link. */
  detourTo(node: NodeName): NodeName | undefined;
  /** Whether the node is heard, but large data does not cross to it or back. Only the end that makes the connections finds that out. */
  isFailing?(node: NodeName): boolean;
  /**
   * Connects to these nodes from now on, and to no others. This node may be among them, and is ignored. A node that moves to another
   * address may be listed with both: they are tried in turn. A connection that is open stays, whatever its address.
   */
  follow(nodes: readonly TransportNode[]): void;
  /** Disconnects and refuses peers that speak only earlier versions of the protocol. */
  requireVersion(version: number): void;
  /**
   * Asks the nodes that run now which versions they speak, without connecting to them. Those that do not answer soon are left out. It can be
   * called before `start`. The answers are not proved by the cluster's secret.
   */
  askVersions(): Promise<ReadonlyMap<NodeName, SpokenVersions>>;
  /** The bytes that wait in memory for this peer. They are limited. */
  bufferedBytes(node: NodeName): number;
}
