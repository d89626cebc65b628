import type { PauseDetector } from '../admission/pauses.ts';
import type { RequestLimits } from '../node/service/request-limits.ts';
import type { ServiceAccess } from '../node/service/service.ts';
import type { WallClock } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';
import type { Random } from '../ports/random.ts';
import type { ScriptEngine } from '../ports/scripts.ts';
import type { ByteSemaphore } from './byte-semaphore.ts';
import type { PerKeySerializer } from './execution/per-key-serializer.ts';
import type { FairLruCache } from './fair-lru-cache.ts';
import type { RespLimits } from './limits.ts';
import type { Statistics } from './statistics.ts';

/** The state shared by all connections on a node's Redis port. */
export interface FrontEnd {
  readonly access: ServiceAccess;
  /** `undefined` if there are no rate limits. */
  readonly requestLimits: RequestLimits | undefined;
  /** The cluster's clock, by which values expire. */
  readonly clock: WallClock;
  /** Picks the members for `SPOP` and `SRANDMEMBER`, and seeds `math.random` in scripts. */
  readonly random: Random;
  readonly log: Log;
  readonly version: string;
  readonly limits: RespLimits;
  /** Detects when this process was paused for so long that clients may have timed out. */
  readonly pauses: PauseDetector;
  /** Limits the memory for the large values of running commands. */
  readonly memory: ByteSemaphore;
  /** The key at which each `SCAN` resumes, by namespace and cursor. */
  readonly cursors: FairLruCache;
  /** The scripts that clients have loaded, by their namespace and their hash. */
  readonly scripts: FairLruCache;
  readonly lua: ScriptEngine;
  /** Scripts that use keys outside `KEYS` are rerun until all their keys are known. This serializes them per key. */
  readonly keyDiscoverySerializer: PerKeySerializer;
  /** The number of rejections per unsupported command. */
  readonly unsupportedCommandCounts: Map<string, number>;
  readonly statistics: Statistics;
  /** The kinds of rejection that have already been logged. */
  readonly loggedRejections: Set<string>;
  /** The number of commands rejected because the node was overloaded. */
  rejectedForLoad: number;
}
