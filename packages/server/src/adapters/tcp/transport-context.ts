import type { NodeName } from '@meridian/core/base/ids';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Random } from '../../ports/random.ts';
import type { Encryption, PeerTls } from '../tls/peer-tls.ts';
import type { Address } from './address.ts';
import type { LocalHandshakeInfo } from './handshake/handshake.ts';
import type { TcpLimits } from './limits.ts';
import type { PeerFault } from './metrics.ts';
import type { ConnectionDependencies, PeerConnection } from './peer-connection.ts';
import type { PeerLink } from './peer-link.ts';
import type { RelayPolicy } from './routing/relay-policy.ts';

/** The state and dependencies that a transport shares with its inbound and outbound halves. */
export interface TransportContext {
  readonly node: NodeName;
  readonly listen: Address;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly tls: PeerTls;
  readonly limits: TcpLimits;
  readonly connectionDependencies: ConnectionDependencies;
  readonly relayPolicy: RelayPolicy;
  /** The peers that are up. */
  readonly liveLinks: ReadonlyMap<NodeName, PeerLink>;
  /** The connections that the transport closes when it stops. */
  readonly openConnections: Set<PeerConnection>;
  isStopping(): boolean;
  /** This node's side of a new handshake, with a fresh nonce. */
  newHandshakeInfo(encryption: Encryption): LocalHandshakeInfo;
  /** How to dial a peer that is not connected. */
  firstEncryption(): Encryption;
  /** Counts and logs an inbound connection that was closed before the nodes' handshake began. */
  readonly onRejectedEarly: (remote: string, fault: PeerFault, reason: string) => void;
}
