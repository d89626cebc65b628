export interface TokenExpiry {
  readonly id: string;
  readonly name: string;
  readonly expiresAtMs: number;
}

/** Security risks that `/health/` reports in addition to the node's status. */
export interface SecurityRisks {
  /** The roles of clients without credentials: `access.anonymous`. */
  readonly anonymousRoles: readonly string[];
  /** The tokens that expire within two weeks, earliest first. */
  readonly endingTokens: readonly TokenExpiry[];
}

/** Averages over about the last minute. */
export interface CpuStats {
  /** The cores that the node may use. */
  readonly cores: number;
  /** How many of them were idle. */
  readonly idleCores: number;
  /** Event loop utilization, from 0 to 1. */
  readonly busyShare: number;
}

/** The resource usage and throughput of a node's process. The rates are averages over about the last minute. */
export interface ProcessLoad {
  /** 100 is one core. `null` in the first ten seconds. */
  readonly cpuPercent: number | null;
  /** The resident set size. */
  readonly memoryBytes: number;
  /** The key operations of this node's clients. */
  readonly operationsPerSecond: number;
  /** `undefined` without a cache. */
  readonly cache?: CacheReads | undefined;
}

/** The reads that a cache could have served, including those that bypassed it, and how many it did serve. */
export interface CacheReads {
  readonly reads: number;
  readonly hits: number;
}

/**
 * What `meridian doctor` requests from each node. A value is `null` if it does not apply, or the system does not report
 * it.
 */
export interface MachineStats {
  /** The node's own clock, and not the cluster's. */
  readonly clockMs: number;
  /** The median time of a few small synced writes in the directory of an embedded store. */
  readonly syncMs: number | null;
  readonly cpu: CpuStats | null;
  readonly openFiles: number | null;
  readonly openFilesMax: number | null;
  /** The earliest expiry among the node's certificates. */
  readonly certificateExpiresAtMs: number | null;
  readonly hasAlertWebhook: boolean;
  /**
   * Digests of the settings and the secret with which the node runs, and of the layout currently in its cluster file.
   */
  readonly files: { readonly settings: string; readonly secret: string; readonly layout: string };
}

/** Information about a node's host environment, for operators. */
export interface Machine {
  securityRisks(): SecurityRisks;
  stats(): Promise<MachineStats>;
  /** Sends a test alert and its resolution to the webhook. Resolves with the reason if that fails. */
  sendTestAlert(): Promise<string | undefined>;
}
