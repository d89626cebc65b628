import { jitteredBackoffMs } from '@meridian/core/base/backoff';
import type { NodeName } from '@meridian/core/base/ids';
import type { CancelTimer } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import type { ConnectionRejection } from '../../ports/transport.ts';
import type { Address } from './address.ts';
import { PEER_REJECTED_PREFIX } from './handshake/handshake.ts';
import type { TcpLimits } from './limits.ts';
import type { PeerFault } from './metrics.ts';
import type { PeerConnection } from './peer-connection.ts';

export interface TcpPeer extends Address {
  readonly node: NodeName;
}

/** The dial state for a peer that this node connects to: connected, connecting, or waiting for the next attempt. */
export class Dialer {
  readonly node: NodeName;
  /**
   * Of two nodes, the one with the smaller name connects: A dials B, and B's dialer for A is *passive*. But if B is
   * missing from A's layout, A never dials, and B would never learn why. So B dials too while A has not connected.
   * A always rejects that connection: with `wrong-direction` if nothing else is wrong, and otherwise with the real
   * cause.
   */
  readonly isPassive: boolean;
  /** Tried in rotation until an address reaches the peer. The first address is tried next. */
  addresses: readonly TcpPeer[];
  /** Whether the peer was known at startup, and has not yet connected, failed a dial or rejected this node. */
  isAwaited = false;
  failures = 0;
  connection: PeerConnection | undefined;
  /** When the latest connection was authenticated. `undefined` if its handshake has not succeeded. */
  authenticatedAtMs: number | undefined;
  /** Why the peer rejected this node when it was last reachable. */
  rejectionReason: string | undefined;
  /** The time since which the peer has rejected this node because another node with the same name is connected. */
  duplicateNameSinceMs: number | undefined;
  /**
   * Whether the connection is being moved to a better route (direct, or through a relaying node), which a test
   * connection has shown to work. No other attempt may start meanwhile.
   */
  isSwitchingRoute = false;
  cancelRetry: CancelTimer | undefined;
  /** Reasons already logged since the peer was last connected, so that each is logged once. */
  readonly loggedReasons = new Set<string>();

  constructor(node: NodeName, addresses: readonly TcpPeer[], isPassive: boolean) {
    this.node = node;
    this.isPassive = isPassive;
    this.addresses = addresses;
  }

  /**
   * Call it after a connection or an attempt has ended. Chooses the address for the next attempt, and
   * returns the delay before that attempt.
   */
  prepareRetry(nowMs: number, limits: TcpLimits, random: Random): number {
    const { backoffResetAfterMs, backoffMinMs, backoffMaxMs, passiveDialMs } = limits;
    // A failed attempt moves on to the next address. A connection that lasted `backoffResetAfterMs` resets the backoff.
    if (this.authenticatedAtMs === undefined)
      this.addresses = [...this.addresses.slice(1), ...this.addresses.slice(0, 1)];
    else if (nowMs - this.authenticatedAtMs >= backoffResetAfterMs) this.failures = 0;
    return this.isPassive ? passiveDialMs : jitteredBackoffMs(this.failures++, backoffMinMs, backoffMaxMs, random);
  }
}

/**
 * Rejections that persist until an operator reconfigures one of the two nodes: no common protocol version, different
 * cluster names, different secrets, or a second node with the same name.
 */
const CONFIGURATION_REJECTIONS: ReadonlySet<PeerFault> = new Set(['version', 'cluster', 'secret', 'second-node']);

/**
 * Converts a failed handshake, whichever side ended it, into the report that the transport passes up.
 * `isNotInPeerLayout`: the peer does not know this node's name. `isSettingsMismatch`: the two nodes' settings do not
 * match.
 */
export function toConnectionRejection(rejection: PeerFault, reason: string): ConnectionRejection {
  // Either side's certificate, or a proxy, can make TLS fail, so a TLS failure is a mismatch only if the peer reports it.
  const isSettingsMismatch =
    CONFIGURATION_REJECTIONS.has(rejection) || (rejection === 'tls' && reason.startsWith(PEER_REJECTED_PREFIX));
  return { reason, isNotInPeerLayout: rejection === 'unknown-node', isSettingsMismatch };
}

/** Whether both lists have the same addresses, in any order. */
export function haveSameAddresses(one: readonly TcpPeer[], other: readonly TcpPeer[]): boolean {
  const isIn = (address: TcpPeer): boolean => one.some((known) => isSameAddress(known, address));
  return one.length === other.length && other.every(isIn);
}

export function isSameAddress(one: Address, other: Address): boolean {
  return one.host === other.host && one.port === other.port;
}
