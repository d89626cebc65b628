import type { NodeName, RegionName, StoreName } from '@meridian/core/base/ids';
import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import type { RateLimits } from '@meridian/core/cluster/access/rate-limits';
import type { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import type { AlertGossip } from '../../ports/alerts.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Compressor } from '../../ports/compressor.ts';
import type { Sha256 } from '../../ports/digest.ts';
import type { Hashes } from '../../ports/hash.ts';
import type { JwtVerifier } from '../../ports/jwt-verifier.ts';
import type { Log } from '../../ports/log.ts';
import type { ProcessLoad } from '../../ports/machine.ts';
import type { Meter } from '../../ports/meter.ts';
import type { Random } from '../../ports/random.ts';
import type { Seal } from '../../ports/seal.ts';
import type { Store } from '../../ports/store.ts';
import type { MessageCodec, Transport } from '../../ports/transport.ts';
import type { BackupOptions } from '../backup/backups.ts';
import type { GcOptions } from '../gc/gc.ts';
import type { RepairOptions } from '../repair/repair.ts';
import type { CacheLimits, LinkLimits, StreamLimits, WatchLimits } from '../runtime/limits.ts';
import type { LoadShedding } from '../runtime/load-window.ts';

/** What a node is built from. `serve/assemble-node.ts` chooses the adapters; the simulator passes its own. */
export interface NodeOptions extends BackupOptions, GcOptions, RepairOptions {
  readonly node: NodeName;
  readonly region: RegionName;
  readonly storeName: StoreName;
  readonly placement: PlacementTable;
  readonly store: Store;
  readonly transport: Transport;
  readonly messageCodec: MessageCodec;
  readonly clock: Clock;
  readonly random: Random;
  /** Signs and verifies the tokens that clients send back. */
  readonly seal: Seal;
  readonly hashes: Hashes;
  readonly sha256: Sha256;
  readonly compressor: Compressor;
  /** The access control rules. Without them the cluster is open: every client may do everything. */
  readonly accessRules?: AccessRules | undefined;
  readonly rateLimits?: RateLimits | undefined;
  /** Whether requests are rejected under overload, and how many have been. */
  readonly shedding?: LoadShedding;
  /** Verifies the JSON Web Tokens of the issuers that the access rules name. */
  readonly jwtVerifier?: JwtVerifier | undefined;
  /** The alert state that this node exchanges with its peers in pings. */
  readonly alertGossip?: AlertGossip | undefined;
  readonly log: Log;
  /** Records the latency and outcome of each operation. */
  readonly meter?: Meter;
  readonly version: string;
  /** Lists adapter problems for operators, such as a certificate that is about to expire. */
  readonly adapterProblems?: () => readonly string[];
  /** Why the Redis cache in front of the store is not in use. `undefined` if there is no problem. */
  readonly cacheProblem?: (() => string | undefined) | undefined;
  readonly processLoad?: () => ProcessLoad;
  /** For the simulator: creates clusters and namespaces as before `NEW_DEFAULTS_SINCE`, with one replica per region. */
  readonly keepsOldDefaults?: boolean;
  /** For the simulator: a new cluster does not balance its voters, like one that an earlier release has created. */
  readonly keepsAllVoters?: boolean;
  /** How long a dropped namespace can be restored. Default: `DROP_RETENTION_MS`. */
  readonly dropRetentionMs?: number;
  /** The node's watcher limit, and the page sizes for watchers. Default: `WATCH_LIMITS`. */
  readonly watchLimits?: Partial<WatchLimits>;
  /** The batch and window sizes of replication streams. Default: `STREAM_LIMITS`. */
  readonly streamLimits?: StreamLimits;
  /** Default: `LINK_LIMITS`. */
  readonly linkLimits?: Partial<LinkLimits>;
  /** Default: `CACHE_LIMITS`. */
  readonly cacheLimits?: CacheLimits;
  /** The average number of keys per anti-entropy digest. It must be the same on all nodes. Default: `CHUNK_KEYS`. */
  readonly chunkKeys?: number;
}
