import type { NodeName } from '@meridian/core/ids';
import type { CancelTimer } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import type { Address } from './address.ts';
import { backoffMs } from './backoff.ts';
import type { TcpLimits } from './limits.ts';
import type { PeerConnection } from './peer-connection.ts';

export interface TcpPeer extends Address {
  readonly node: NodeName;
}

/** A peer that this node connects to: connected, connecting, or waiting for the next attempt. */
export class Dialer {
  readonly node: NodeName;
  /** Tried in turn until one of them is the peer's. The first is the one to try next. */
  addresses: readonly TcpPeer[];
  failures = 0;
  connection: PeerConnection | undefined;
  provedAtMs: number | undefined;
  /** The peer has said that it can use TLS. It must say so again after each connection, because it may have restarted. */
  offersTls = false;
  /** Why the peer refused this node the last time that it could be reached. */
  refusal: string | undefined;
  /** Since when the peer has refused this node, because another one of its name is connected. */
  secondSinceMs: number | undefined;
  cancelRetry: CancelTimer | undefined;
  /** Reasons already logged since the peer was last connected, so that each is logged once. */
  readonly loggedReasons = new Set<string>();

  constructor(node: NodeName, addresses: readonly TcpPeer[]) {
    this.node = node;
    this.addresses = addresses;
  }

  /** After a connection or an attempt has ended: chooses the address of the next attempt, and returns the pause before it. */
  nextPauseMs(nowMs: number, { settledMs, backoffMinMs, backoffMaxMs }: TcpLimits, random: Random): number {
    if (this.provedAtMs === undefined) this.addresses = [...this.addresses.slice(1), ...this.addresses.slice(0, 1)];
    else if (nowMs - this.provedAtMs >= settledMs) this.failures = 0;
    return backoffMs(this.failures++, backoffMinMs, backoffMaxMs, random);
  }
}

/** In any order. */
export function isSameList(one: readonly TcpPeer[], other: readonly TcpPeer[]): boolean {
  const isIn = (place: TcpPeer): boolean => one.some((known) => isSamePlace(known, place));
  return one.length === other.length && other.every(isIn);
}

export function isSamePlace(one: Address, other: Address): boolean {
  return one.host === other.host && one.port === other.port;
}
