import { MESSAGE_BYTES_MAX } from '../../ports/transport.ts';

const KIB = 1024;
const MIB = 1024 * KIB;

/** Limits and timeouts of the TCP transport between nodes. They hold regardless of what a peer does. */
export interface TcpLimits {
  /** The largest frame from an authenticated peer. */
  readonly frameBytesMax: number;
  /** The largest frame before authentication. A hello with the longest names takes less than 1 KiB. */
  readonly handshakeFrameBytesMax: number;
  /** How many bytes may be queued for one connection. Checked before a message is added, so one frame can exceed it. */
  readonly bytesBufferedMax: number;
  /** The time allowed from the start of a connection until both sides have authenticated. */
  readonly handshakeMs: number;
  /** A peer is disconnected if data is queued for it, but it reads nothing for this long. */
  readonly stallMs: number;
  /**
   * A peer is disconnected if it was sent something, but sends nothing back for this long. Nodes respond to pings twice per
   * second, so the connection must be broken. TCP itself would retransmit less and less often, up to two minutes apart, and
   * so stay silent after the network has recovered. A new connection works immediately.
   */
  readonly silentMs: number;
  /**
   * After this much silence, well before `silentMs`, a second connection is opened. It replaces the first, unless the
   * first has received data by then.
   */
  readonly redialAfterSilenceMs: number;
  /**
   * How many connections this node forwards for other nodes whose direct link is down. Each pair of nodes needs two:
   * one for urgent messages, and one for bulk data.
   */
  readonly relayedMax: number;
  /**
   * If a peer reconnects, and its previous connection receives nothing for this long, the new connection replaces it.
   * Otherwise two nodes have the same name, and the second is rejected. Peers send pings twice per second.
   */
  readonly livenessTimeoutMs: number;
  /**
   * A peer rejects node A if it is already connected to an A. Just after A restarts, that may be A's own old
   * connection, which ends within this time. If A is rejected for longer, another node really has the same name.
   */
  readonly duplicateNameAfterMs: number;
  /** How long a closing connection may take to send a rejection, or its queued data when this node stops. */
  readonly lingerMs: number;
  /**
   * How many connections may be unauthenticated. Beyond that, the address with the most such connections loses
   * its oldest. Authentication takes two round trips, so legitimate peers are not affected.
   */
  readonly unauthenticatedMax: number;
  readonly backoffMinMs: number;
  /**
   * The longest delay between two attempts to connect to a peer. Must be well below one second (`STARTUP_HELLO_WAIT_MS`
   * in node/runtime/limits.ts): a restarted peer waits only that long to hear from other nodes, and may depend on being
   * dialed. If the peer hears from none, it cannot rule out that its disk was rolled back, so its store takes a new id.
   */
  readonly backoffMaxMs: number;
  /**
   * Of two nodes, the one with the smaller name opens the connection, and the other waits.
   * A node that has waited this long for a peer to connect dials that peer to check whether it would be accepted.
   * Peers that can connect do so sooner, and a new node has the result before it reports ready.
   */
  readonly passiveDialMs: number;
  /** After a connection has lasted this long, the backoff is reset to its minimum. */
  readonly backoffResetAfterMs: number;
}

export const SOCKET_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 10_000 };

export const TCP_LIMITS: TcpLimits = {
  frameBytesMax: MESSAGE_BYTES_MAX,
  handshakeFrameBytesMax: 4 * KIB,
  bytesBufferedMax: 64 * MIB,
  handshakeMs: 5_000,
  stallMs: 30_000,
  silentMs: 15_000,
  redialAfterSilenceMs: 2_000,
  relayedMax: 512,
  livenessTimeoutMs: 2_000,
  duplicateNameAfterMs: 10_000,
  lingerMs: 1_000,
  unauthenticatedMax: 64,
  backoffMinMs: 100,
  backoffMaxMs: 750,
  passiveDialMs: 2_000,
  backoffResetAfterMs: 5_000,
};
