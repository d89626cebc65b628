import { MESSAGE_BYTES_MAX } from '../../ports/transport.ts';

const KIB = 1024;
const MIB = 1024 * KIB;

/** Limits of the transport. They hold whatever a peer does. */
export interface TcpLimits {
  /** The largest frame from a peer that has proved itself. */
  readonly frameBytesMax: number;
  /** The largest frame before the proof. A hello with the longest names takes less than 1 KiB. */
  readonly handshakeFrameBytesMax: number;
  /** How much may wait for one connection. Checked before a message is added, so one frame can exceed it. */
  readonly bytesBufferedMax: number;
  /** Time from the connection's start until both sides have proved themselves. */
  readonly handshakeMs: number;
  /** A peer is disconnected if data waits for it, but it reads nothing for this time. */
  readonly stallMs: number;
  /**
   * A peer is disconnected if it was sent something, but sends nothing back for this time. Nodes answer pings twice a
   * second, so the connection must be broken. TCP itself would repeat packets less and less often, up to two minutes
   * apart, and so stay silent after the network is back. A new connection works at once.
   */
  readonly silentMs: number;
  /** Already after this much silence, a second connection is made. It replaces the first unless that has brought something by then. */
  readonly redialMs: number;
  /** How many connections this node carries for others. Each pair of nodes needs two. */
  readonly relayedMax: number;
  /**
   * If a peer connects again, and its former connection brings nothing for this time, the new one replaces it. Otherwise there are two
   * nodes of one name, and the second is refused. Peers send pings twice a second.
   */
  readonly quietMs: number;
  /** A node that was refused as the second of its name for this long is one: its former connections would have ended by then. */
  readonly secondMs: number;
  /** How long a closing connection may take to send a refusal, or what waits when this node stops. */
  readonly lingerMs: number;
  /**
   * How many connections may be without proof. Beyond that, the address with most of them loses its oldest. A proof
   * takes two round trips, so honest peers are not affected.
   */
  readonly unprovedMax: number;
  readonly backoffMinMs: number;
  /**
   * Must be well below `FIRST_GREETING_MS` of node/runtime/limits.ts, the second that a restarted node waits for others. All
   * others may connect to it, and if none does in time, its store takes a new id.
   */
  readonly backoffMaxMs: number;
  /**
   * A node that has waited this long for a peer to connect asks that peer whether it would be accepted. Peers that can connect do so
   * sooner, and a new node has the answer before it says that it is ready.
   */
  readonly passiveDialMs: number;
  /** After a connection that lasted this long, the next pause is the shortest again. */
  readonly settledMs: number;
}

export const SOCKET_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 10_000 };

export const TCP_LIMITS: TcpLimits = {
  frameBytesMax: MESSAGE_BYTES_MAX,
  handshakeFrameBytesMax: 4 * KIB,
  bytesBufferedMax: 64 * MIB,
  handshakeMs: 5_000,
  stallMs: 30_000,
  silentMs: 15_000,
  redialMs: 2_000,
  relayedMax: 512,
  quietMs: 2_000,
  secondMs: 10_000,
  lingerMs: 1_000,
  unprovedMax: 64,
  backoffMinMs: 100,
  backoffMaxMs: 750,
  passiveDialMs: 2_000,
  settledMs: 5_000,
};
