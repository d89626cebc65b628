export interface TokenExpiry {
  readonly id: string;
  readonly name: string;
  readonly expiresAtMs: number;
}

/** What `/health/` adds to the node's own view. */
export interface Precautions {
  /** Whether data may go to other nodes without TLS, although they are on other machines or clients use TLS. */
  readonly hasUnencryptedLinks: boolean;
  /** The tokens that end within two weeks, the earliest first. */
  readonly endingTokens: readonly TokenExpiry[];
}

/** Averages of about the last minute. */
export interface CpuStats {
  /** The cores that the node may use. */
  readonly cores: number;
  /** How many of them were idle. */
  readonly idleCores: number;
  /** The share of the time in which the node's event loop worked, from 0 to 1. */
  readonly busyShare: number;
}

/** What a node's process uses, and how much it serves. The rates are averages of about the last minute. */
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

/** What `meridian doctor` asks of each node. A figure is `null` where it does not apply, or the system does not tell it. */
export interface MachineStats {
  /** The node's own clock, and not the cluster's. */
  readonly clockMs: number;
  /** The median time of a few small writes with a sync, in the folder of an embedded store. */
  readonly syncMs: number | null;
  readonly cpu: CpuStats | null;
  readonly openFiles: number | null;
  readonly openFilesMax: number | null;
  /** The earliest end among the node's certificates. */
  readonly certificateExpiresAtMs: number | null;
  readonly hasAlertWebhook: boolean;
  /** Whether the cluster file has that setting. */
  readonly emptyNodesWait: boolean;
  /** Digests of the settings and the secret with which the node runs, and of the layout that its cluster file has now. */
  readonly files: { readonly settings: string; readonly secret: string; readonly layout: string };
}

/** The surroundings of a node, for operators. */
export interface Machine {
  precautions(): Precautions;
  stats(): Promise<MachineStats>;
  /** Sends an alert and its end to the webhook. Resolves with the reason if that fails. */
  sendTestAlert(): Promise<string | undefined>;
}
