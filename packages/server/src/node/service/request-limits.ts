import type { MeridianError } from '@meridian/core/base/errors';
import type { Caller } from './request.ts';
import type { ClientIdentity } from './service.ts';

/**
 * The rate limits on clients. A front end consults them before it does any work for a request.
 *
 * `chargeAddress` and `chargeClient` charge `count` requests. If that would exceed the limit, they charge nothing and
 * return the limit. `alreadyCharged` says how many of these requests were charged already: a batch is charged as one
 * request before its size is known.
 */
export interface RequestLimits {
  /** Charges requests to the IP address that they come from. */
  chargeAddress(address: string, count: number, alreadyCharged?: number): LimitReached | undefined;
  chargeClient(client: ClientIdentity, count: number, alreadyCharged?: number): LimitReached | undefined;
  /** Logs the rejection, and returns the error for the client. */
  reject(reached: LimitReached, caller: Caller): MeridianError;
}

/** The limit that a client has reached. */
export interface LimitReached {
  readonly limit: 'perAddress' | 'perToken';
  readonly client: string;
  readonly perSecond: number;
  readonly burst: number;
  /** How long the client must wait until the same requests would be allowed. */
  readonly waitMs: number;
}
