import type { NodeName, RegionName } from '@meridian/core/base/ids';
import type { WireMessage } from '@meridian/core/protocol/wire';

/** A node that the transport connects to. */
export interface TransportNode {
  readonly name: NodeName;
  readonly region: RegionName;
  /** Its address for other nodes, as host:port. */
  readonly peer: string;
}

/** Why another node rejects this node's connections. */
export interface ConnectionRejection {
  /** A few words for operators. */
  readonly reason: string;
  /** Whether this node's name is missing from the other node's layout. */
  readonly isNotInPeerLayout: boolean;
  /**
   * Whether the cause is a mismatch of the two nodes' settings, such as their secrets. Other causes may be network
   * problems.
   */
  readonly isSettingsMismatch?: boolean;
}

/** The protocol versions that a node can use, from the oldest to the newest. */
export interface SpokenVersions {
  readonly oldest: number;
  readonly newest: number;
}

/** Larger than the largest record (node/runtime/limits.ts) with its key, and much smaller than the largest buffer. */
export const MESSAGE_BYTES_MAX = 128 * 1024 * 1024;

/**
 * Each lane has its own connection, so that neither a full buffer nor a lost packet of bulk data delays urgent
 * messages. `direct` is the urgent lane, for a message that is not worth compressing.
 */
export type Lane = 'urgent' | 'direct' | 'bulk';

/** Turns a message into bytes and back, so that the node can send a large one in fragments. */
export interface MessageCodec {
  pack(message: WireMessage): Uint8Array;
  /** The message may keep views on `bytes`. @throws MalformedBytes */
  unpack(bytes: Uint8Array): WireMessage;
}

export interface TransportHandler {
  /**
   * A connection is open, and both ends have proved that they know the cluster's secret. It uses `version`, the newest
   * protocol version that both speak. Called again after each reconnect.
   */
  onUp(node: NodeName, version: number): void;
  /** Called once for each `onUp`. Messages to which the peer has not responded may or may not have arrived. */
  onDown(node: NodeName, reason: string): void;
  /**
   * Called when the node starts rejecting this node, when the reason changes, and when it stops rejecting
   * (`undefined`).
   */
  onRejected?(node: NodeName, rejection: ConnectionRejection | undefined): void;
  /** A node's delivery quality: lower is better. The best node is tried first as a relay. */
  gradeOf?(node: NodeName): number;
  /**
   * A fragment of a large message has arrived. It shows that the peer is alive while its other messages are queued
   * behind the large one.
   */
  onPartialMessage?(from: NodeName): void;
  /**
   * The messages of one lane arrive in send order. A message may be lost or duplicated. The handler may keep a
   * message's byte arrays.
   */
  onMessage(from: NodeName, message: WireMessage): void;
}

/**
 * Sends messages between the nodes of a cluster. Messages that are sent to a peer in one tick go out together. After
 * `stop` has resolved, the handler is not called.
 */
export interface Transport {
  /** The newest version of the protocol that this end speaks. */
  readonly newestVersion: number;
  start(handler: TransportHandler): Promise<void>;
  stop(): Promise<void>;
  /**
   * Returns `false` and drops the message if the peer is not connected, or `bytesBufferedMax` bytes are already
   * buffered for it. `true` does not guarantee delivery. The default lane is `urgent`.
   */
  send(to: NodeName, message: WireMessage, lane?: Lane): boolean;
  isUp(node: NodeName): boolean;
  /** The third node that relays the connection to `node` while there is no direct link. */
  relayTo(node: NodeName): NodeName | undefined;
  /**
   * Whether `node` is reachable, but large data does not get through to it or back. Only the end that dials the
   * connections detects this.
   */
  isFailing?(node: NodeName): boolean;
  /**
   * Whether a peer that was known at `start` is still expected to connect: it has not been up, and no dial has shown
   * that it is unreachable or rejects this node. Once false after `start`, it stays false.
   */
  isAwaitingPeers?(): boolean;
  /**
   * Connects to these nodes from now on, and to no others. This node may be among them, and is ignored. A node that is
   * moving to another address may be listed with both addresses, which are tried in turn. An open connection is kept,
   * whatever its address.
   */
  setNodes(nodes: readonly TransportNode[]): void;
  /** The nodes that have proved the cluster's secret since the last call, but were rejected because they are not listed. */
  takeUnknownCallers?(): readonly NodeName[];
  /** Disconnects and rejects peers that speak only earlier versions of the protocol. */
  requireVersion(version: number): void;
  /** The oldest version that a peer accepted when it connected. `undefined` if it is not connected. */
  oldestVersionOf(node: NodeName): number | undefined;
  /**
   * Asks the running nodes which versions they speak, without establishing peer connections. Nodes that do not respond
   * quickly are omitted. It can be called before `start`. The responses are not authenticated by the cluster's secret.
   */
  askVersions(): Promise<ReadonlyMap<NodeName, SpokenVersions>>;
  /** The bytes buffered in memory for this peer. The buffer is bounded. */
  bufferedBytes(node: NodeName): number;
}
