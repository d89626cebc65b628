import type { Pauses } from '../admission/pauses.ts';
import type { RequestLimits } from '../node/service/request-limits.ts';
import type { ServiceAccess } from '../node/service/service.ts';
import type { WallClock } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';
import type { Random } from '../ports/random.ts';
import type { ScriptEngine } from '../ports/scripts.ts';
import type { ByteSemaphore } from './byte-semaphore.ts';
import type { KeyOrder } from './execution/key-order.ts';
import type { FairLruCache } from './fair-lru-cache.ts';
import type { RespLimits } from './limits.ts';
import type { Statistics } from './statistics.ts';

/** What all connections of a node's Redis port share. */
export interface FrontEnd {
  readonly access: ServiceAccess;
  /** `undefined` if clients may send as many commands as they like. */
  readonly requestLimits: RequestLimits | undefined;
  /** The cluster's clock, by which values expire. */
  readonly clock: WallClock;
  /** Picks the members for `SPOP` and `SRANDMEMBER`, and seeds `math.random` in scripts. */
  readonly random: Random;
  readonly log: Log;
  readonly version: string;
  readonly limits: RespLimits;
  readonly pauses: Pauses;
  /** For the large values of running commands. */
  readonly memory: ByteSemaphore;
  /** The key at which each `SCAN` goes on, by its namespace and cursor. */
  readonly cursors: FairLruCache;
  /** The scripts that clients have loaded, by their namespace and their hash. */
  readonly scripts: FairLruCache;
  readonly lua: ScriptEngine;
  /** Gives turns to the steps that are looking for keys which they have not named. */
  readonly searches: KeyOrder;
  /** How often each command was refused because it is not supported. */
  readonly refused: Map<string, number>;
  readonly statistics: Statistics;
  /** The kinds of refusals that are in the log. */
  readonly loggedRejections: Set<string>;
  /** How many commands were refused because the node had too many. */
  rejectedForLoad: number;
}
