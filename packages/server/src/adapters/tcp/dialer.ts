import { jitteredBackoffMs } from '@meridian/core/base/backoff';
import type { NodeName } from '@meridian/core/base/ids';
import type { CancelTimer } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import type { ConnectionRejection } from '../../ports/transport.ts';
import type { Address } from './address.ts';
import { PEER_REJECTED } from './handshake/handshake.ts';
import type { TcpLimits } from './limits.ts';
import type { Rejection } from './metrics.ts';
import type { PeerConnection } from './peer-connection.ts';

export interface TcpPeer extends Address {
  readonly node: NodeName;
}

/** A peer that this node connects to: connected, connecting, or waiting for the next attempt. */
export class Dialer {
  readonly node: NodeName;
  /**
   * The peer has the smaller name, so it is the one to connect. This node only dials it while it does not: the peer ends every such
   * handshake, but its reason tells whether it refuses this node. A peer that does not know this node would never connect to say so.
   */
  readonly isPassive: boolean;
  /** Tried in turn until one of them is the peer's. The first is the one to try next. */
  addresses: readonly TcpPeer[];
  failures = 0;
  connection: PeerConnection | undefined;
  provedAtMs: number | undefined;
  /** The peer has said that it can use TLS. It must say so again after each connection, because it may have restarted. */
  offersTls = false;
  /** Why the peer refused this node the last time that it could be reached. */
  rejection: string | undefined;
  /** Since when the peer has refused this node, because another one of its name is connected. */
  secondSinceMs: number | undefined;
  /** A connection is being made on a route that has passed its probe. No other attempt may take its place. */
  isMoving = false;
  cancelRetry: CancelTimer | undefined;
  /** Reasons already logged since the peer was last connected, so that each is logged once. */
  readonly loggedReasons = new Set<string>();

  constructor(node: NodeName, addresses: readonly TcpPeer[], isPassive: boolean) {
    this.node = node;
    this.isPassive = isPassive;
    this.addresses = addresses;
  }

  /** After a connection or an attempt has ended: chooses the address of the next attempt, and returns the pause before it. */
  nextPauseMs(nowMs: number, limits: TcpLimits, random: Random): number {
    const { settledMs, backoffMinMs, backoffMaxMs, passiveDialMs } = limits;
    if (this.provedAtMs === undefined) this.addresses = [...this.addresses.slice(1), ...this.addresses.slice(0, 1)];
    else if (nowMs - this.provedAtMs >= settledMs) this.failures = 0;
    return this.isPassive ? passiveDialMs : jitteredBackoffMs(this.failures++, backoffMinMs, backoffMaxMs, random);
  }
}

/** Rejections that last until an operator changes one of the two nodes. */
const CONFIGURATION_REJECTIONS: ReadonlySet<Rejection> = new Set(['version', 'cluster', 'secret', 'second-node']);

/** What the node is told of a handshake that a peer, or this node, has ended. */
export function rejectionOf(rejection: Rejection, reason: string): ConnectionRejection {
  // A proxy without a server behind it makes TLS fail too, so that counts only if the peer says it.
  const isOfSettings =
    CONFIGURATION_REJECTIONS.has(rejection) || (rejection === 'tls' && reason.startsWith(PEER_REJECTED));
  return { reason, isStranger: rejection === 'unknown-node', isOfSettings };
}

/** In any order. */
export function isSameList(one: readonly TcpPeer[], other: readonly TcpPeer[]): boolean {
  const isIn = (place: TcpPeer): boolean => one.some((known) => isSameAddress(known, place));
  return one.length === other.length && other.every(isIn);
}

export function isSameAddress(one: Address, other: Address): boolean {
  return one.host === other.host && one.port === other.port;
}
