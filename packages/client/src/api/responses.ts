/**
 * The answers of the administration, generated from the schemas of the routes: `npm run client-types`. Fields that nodes of the
 * previous release do not send are optional.
 */

export interface HealthAnswer {
  readonly status: 'ok' | 'degraded' | 'stopping';
  /** `serving`, or the reason that the node is not, such as `catching-up`. */
  readonly state: string;
  readonly node: string;
  readonly region: string;
  readonly version: string;
  /** Always true: every node compresses large values. */
  readonly canPack: boolean;
  readonly uptimeSeconds: number;
  readonly store: {
    readonly id: string;
    readonly name: string;
    readonly engine: string;
    readonly sequence: number;
    readonly keys: number | null;
    readonly records: number | null;
    readonly bytesUsed: number | null;
    readonly bytesFree: number | null;
    readonly isFilled: boolean;
    readonly isWritable: boolean;
  };
  /** The largest namespaces in this node's store. `null` until their keys have been counted after a start. */
  readonly namespaces: readonly {
    readonly name: string;
    readonly keys: number | null;
    readonly bytes: number | null;
  }[];
  /** Namespaces that use at least 80% of their quota, the fullest first. */
  readonly nearQuota: readonly {
    readonly name: string;
    readonly bytes: number;
    readonly quotaBytes: number;
  }[];
  /** Namespaces with `localReads`, and the regions that hold leases in them, as far as this node knows. */
  readonly localReads: readonly {
    readonly name: string;
    /** Each region reads locally only the keys that it wrote last. */
    readonly isAtHome?: boolean;
    readonly regions: readonly string[];
  }[];
  readonly peers: readonly {
    readonly node: string;
    readonly region: string;
    readonly version: string | null;
    readonly reachable: boolean;
    readonly rttMs: number | null;
    readonly lagMs: number | null;
    readonly link: {
      /** The data sent to the peer since this node started, before compression, by traffic type. */
      readonly sentBytes: Readonly<Record<string, number>>;
      /** Over the last few seconds. */
      readonly bytesPerSecond: number;
      /** The data queued for the link in this node's memory. */
      readonly queuedBytes: number;
      /** How long bulk data has been waiting for the link, or 0. */
      readonly fullForMs: number;
      /** Whether the peer responds, but large messages do not get through. */
      readonly isFailing?: boolean;
      readonly via: string | null;
    };
  }[];
  readonly upgrade: {
    /** False until a pending upgrade is finished: nodes can be rolled back, and new features are disabled. */
    readonly isFinished: boolean;
    /** Nodes that are unreachable or run the previous release. */
    readonly waitingFor: readonly string[];
  };
  readonly layout: {
    readonly version: number | null;
    /** `stable`: no change is in progress. The other values are the phases of a change, in order. */
    readonly phase: 'stable' | 'announced' | 'copying' | 'both' | 'rewriting' | 'switched' | 'cleaning';
    readonly isPaused: boolean;
    /** The cluster is reverting to the layout from before the change. */
    readonly isCancelled: boolean;
    /** The reason, if the cluster cancelled the last change automatically. */
    readonly reason?: string;
    /** The number of the current phase. 0 if no change is in progress. */
    readonly step: number;
    /** The total number of phases. */
    readonly steps: number;
    /** The data that stores have received so far and did not hold before. */
    readonly copied: {
      readonly keys: number;
      readonly bytes: number;
    };
    readonly planned: {
      readonly keys: number;
      readonly bytes: number;
    } | null;
    /** Stores that have not completed this phase. A change waits for stores that are down. */
    readonly waitingFor: readonly {
      readonly store: string;
      readonly reachable: boolean;
      /** The store has lost rows, and the change waits until it is refilled. */
      readonly needsRefill?: boolean;
    }[];
    /** Nodes whose cluster files list different stores than the agreed layout. */
    readonly differingNodes: readonly string[];
    /** Retired stores that have not rejoined. */
    readonly retired: readonly string[];
    /** Stores that may still have copies of keys that have moved to other stores. */
    readonly oldCopies: readonly string[];
  };
  /** Deleted and expired keys that are retained until these stores have seen the deletion. */
  readonly removal: {
    readonly waitingKeys: number;
    readonly waitingBytes: number;
    readonly waitingFor: readonly {
      readonly store: string;
      readonly keys: number;
      readonly bytes: number;
      /** When the first of these keys was deleted or expired. */
      readonly sinceMs: number;
    }[];
  };
  /** The latest copy of this store in each backup. */
  readonly backups: readonly {
    readonly target: string;
    readonly ageSeconds: number | null;
    readonly problem: string | null;
  }[];
  /** This node's background jobs since it started. */
  readonly jobs: readonly {
    readonly name: string;
    readonly state: 'idle' | 'running' | 'waiting' | 'failing';
    /** The number of pending items. The kind of item depends on the job. */
    readonly backlog: number;
    /** How long the job has had work due without finishing it. */
    readonly lagMs: number;
    readonly isBehind: boolean;
    readonly failures: number;
    readonly lastSuccessAgeMs: number | null;
    readonly lastError: string | null;
    readonly lastErrorAgeMs: number | null;
  }[];
  /** Problems on the node that need an operator's attention, such as a full disk or a wrong clock. One phrase per problem. */
  readonly problems: readonly string[];
  /** Risks in the node's setup, such as a database with only asynchronous standbys. They fail no health check. */
  readonly warnings?: readonly string[];
  /** The roles of clients without credentials, if the cluster has access control. */
  readonly anonymousRoles?: readonly string[];
  /** The tokens that expire within two weeks, earliest first. */
  readonly endingTokens: readonly {
    readonly id: string;
    readonly name: string;
    readonly expiresAtMs: number;
  }[];
  /** `open`: all requests are allowed. `log`: all requests are allowed, but those that `enforce` would reject are logged. */
  readonly access: 'open' | 'log' | 'enforce';
}

export interface RegionRings {
  readonly namespace: string;
  /** The number of partitions on each ring. */
  readonly partitions: number;
  readonly regions: readonly {
    readonly name: string;
    readonly stores: readonly {
      readonly name: string;
      /** The partitions in `held` of which the store is the first replica in its region. */
      readonly owned: readonly number[];
      /** The partitions that the store holds, once any running layout change has ended. */
      readonly held: readonly number[];
      /** The partitions that the store gains in the running layout change. */
      readonly arriving: readonly number[];
      /** The partitions that the store loses in the running layout change. */
      readonly leaving: readonly number[];
    }[];
  }[];
}

export interface RegionStatus {
  readonly name: string;
  readonly latitude: number;
  readonly longitude: number;
  readonly nodes: readonly {
    readonly name: string;
    readonly http: string;
    readonly store: string;
    readonly version: string | null;
    readonly reachable: boolean;
    readonly rttMs: number | null;
    readonly lagMs: number | null;
    readonly keys: number | null;
    readonly bytes: number | null;
    readonly load: {
      readonly cpuPercent: number | null;
      readonly memoryBytes: number | null;
      readonly bytesFree: number | null;
      readonly operationsPerSecond: number | null;
    } | null;
    readonly engine: string | null;
    readonly cache: {
      /** Reads that the cache could have served, including those that bypassed it. */
      readonly reads: number;
      readonly hits: number;
      readonly hitRate: number | null;
    } | null;
    readonly state: string | null;
    /** Problems on the node that need an operator's attention, such as a full disk or a wrong clock. One phrase per problem. */
    readonly problems: readonly string[];
    /** Risks in the node's setup, such as a database with only asynchronous standbys. They fail no health check. */
    readonly warnings?: readonly string[];
    readonly unreachable: readonly string[] | null;
    readonly troubledLinks: readonly {
      readonly to: string;
      /** How long bulk data has been waiting for the link, or 0. */
      readonly fullForSeconds: number;
      readonly via: string | null;
    }[];
  }[];
  readonly reachable: boolean;
  readonly rttMs: number | null;
  readonly lagMs: number | null;
  readonly keys: number | null;
  readonly bytes: number | null;
}

export interface SlowRequest {
  readonly requestId: string;
  /** From the `traceparent` header, if the request had one. */
  readonly traceId?: string;
  /** When the operation ended. */
  readonly atMs: number;
  readonly operation: string;
  readonly namespace: string | null;
  readonly level: 'eventual' | 'session' | 'quorum' | 'strong';
  /** `ok`, or the error code. */
  readonly outcome: string;
  readonly tookMs: number;
  /** The number of similar slow operations with this id. This entry is the slowest. */
  readonly count: number;
  /** The other nodes that the operation waited for, as in a receipt. Empty for most errors. */
  readonly hops: readonly {
    readonly node: string;
    readonly region: string;
    readonly round: number;
    readonly atMs: number;
    readonly ms: number;
  }[];
}

export interface BusyKey {
  readonly namespace: string;
  readonly key: string;
  readonly perSecond: number;
}

export interface MachineFigures {
  readonly node: string;
  /** The node's own clock. */
  readonly clockMs: number;
  readonly syncMs: number | null;
  readonly cpu: {
    /** The number of CPU cores available to the node. */
    readonly cores: number;
    /** The number of idle cores. */
    readonly idleCores: number;
    /** The fraction of time that the node's event loop was busy. */
    readonly busyShare: number;
  } | null;
  readonly openFiles: number | null;
  readonly openFilesMax: number | null;
  readonly certificateExpiresAtMs: number | null;
  readonly hasAlertWebhook: boolean;
  /** Redis commands that ran non-atomically, in several parts. */
  readonly nonAtomic: readonly {
    readonly namespace: string;
    readonly command: string;
    readonly count: number;
  }[];
  /** Digests of the settings and the secret in use, and of the layout in the cluster file. */
  readonly files: {
    readonly settings: string;
    readonly secret: string;
    readonly layout: string;
  };
}

export interface ErasureStatus {
  readonly phase: 'none' | 'removing' | 'rewriting' | 'ended';
  /** The number of deleted and expired keys still in the store. */
  readonly keysLeft: number;
  /** The stores that block the removal of deleted and expired keys. */
  readonly waitingFor: readonly string[];
  /** False for an external database, whose files a node cannot rewrite. */
  readonly hasOwnFiles: boolean;
  readonly answersUntilMs: number | null;
  readonly unerased?: {
    /** The number of keys that may hold values that no read returns. */
    readonly keyCount: number;
    /** The first of these keys, limited to those that the caller may read. */
    readonly keys: readonly {
      readonly namespace: string;
      readonly key: string;
    }[];
    /** Namespaces that have a copy in an unfinished restore. */
    readonly restores: readonly string[];
  };
  readonly problem: string | null;
}

export interface NodeHistory {
  readonly node: string;
  /** The current time on the node's clock. All times in the response use this clock. */
  readonly nowMs: number;
  /** One entry per ten seconds, oldest first. */
  readonly periods: readonly {
    readonly endMs: number;
    readonly lengthMs: number;
    /** Completed key operations, whatever their outcome. */
    readonly operations: number;
    /** Operations with a status of 500 or above. */
    readonly failed: number;
    /** Requests rejected by a limit. Not counted as operations. */
    readonly refused: number;
    readonly meanMs: number | null;
    readonly p99Ms: number | null;
    /** The highest lag to each region whose lag is known. */
    readonly lagMs: Readonly<Record<string, number>>;
  }[];
  /** Newest first. */
  readonly events: readonly {
    readonly atMs: number;
    readonly kind: 'problem' | 'recovery' | 'change';
    /** A human-readable message. Its wording may change. */
    readonly text: string;
  }[];
}

export interface KeyInspection {
  readonly key: string;
  readonly namespace: string;
  readonly mode: 'eventual' | 'strong';
  readonly partition: number;
  readonly replicas: readonly {
    readonly store: string;
    readonly region: string;
    /** Compared with the replicas that responded. */
    readonly state: 'current' | 'behind' | 'concurrent' | 'unreachable';
    readonly problem: string | null;
    readonly copy: {
      /** By store id, the sequence number of the latest write that this copy includes. Empty for a strong key. */
      readonly clock: Readonly<Record<string, number>>;
      readonly version: number | null;
      /** Whether a strong key has a later write whose outcome this replica does not know yet. */
      readonly hasPendingWrite: boolean;
      /** 0 if the key is missing, deleted or expired. Above 1 if it has siblings. */
      readonly valueCount: number;
      /** At most 8, winner first. */
      readonly values: readonly {
        /** The first 1024 bytes of the value. */
        readonly preview: string;
        /** The encoding of `preview`. */
        readonly encoding: 'utf8' | 'base64';
        readonly isTruncated: boolean;
        /** The size of the whole value. */
        readonly bytes: number;
        readonly contentType: string;
        readonly region: string | null;
        /** For display, and to choose among concurrent values. */
        readonly time: string;
        readonly expiresAt: string | null;
      }[];
    } | null;
  }[];
}

export interface RingAnswer {
  readonly key: string;
  readonly namespace: string;
  readonly partition: number;
  readonly placement: unknown;
  readonly preferenceList: readonly {
    readonly store: string;
    readonly region: string;
    readonly nodes: readonly string[];
    readonly reachable: boolean;
    readonly why: string;
  }[];
}

export interface AcceptedLoss {
  /** The stores that lost their data; empty if there was no loss. */
  readonly stores: readonly string[];
  /** The namespaces that may be missing acknowledged writes. */
  readonly namespaces: readonly string[];
  /** All strong namespaces, if their versions were raised because disks may have been rolled back to a snapshot. */
  readonly raised?: readonly string[];
}

export interface StartedRefill {
  readonly store: string;
}

export interface Dispute {
  /** The store that has the keys. */
  readonly store: string;
  /** The store that once had the keys, and now lacks them. */
  readonly missingAt: string;
  /** How many such keys anti-entropy has found so far, up to 10,000. */
  readonly keys: number;
  readonly samples: readonly {
    readonly namespace: string;
    readonly key: string;
  }[];
}

export interface DropPreview {
  readonly store: string;
  /** The number of keys that all other replicas lack. */
  readonly erased: number;
  /** The number of keys that some replica lacks, but a third has. */
  readonly kept: number;
  /** Some of the keys that would be erased. */
  readonly samples: readonly {
    readonly namespace: string;
    readonly key: string;
  }[];
  readonly cursor: string | null;
}

export interface LoneStart {
  readonly node: string;
  /** `false` if the node was already serving. */
  readonly wasWaiting: boolean;
}

export interface LayoutInfo {
  /** Increases with each change. Also returned as the `ETag`. */
  readonly version: number;
  /** `stable`: no change is in progress. The other values are the phases of a change, in order. */
  readonly phase: 'stable' | 'announced' | 'copying' | 'both' | 'rewriting' | 'switched' | 'cleaning';
  readonly regions: readonly {
    readonly name: string;
    readonly stores: readonly {
      readonly name: string;
      /** The store's share of its region's data is this value divided by the sum for the region. */
      readonly capacity: number;
      /** The layout version that added the store. */
      readonly joined: number;
      /** The store's failure domain within the region. */
      readonly zone?: string;
    }[];
    readonly formerStores: readonly {
      readonly name: string;
      /** The store's share of its region's data is this value divided by the sum for the region. */
      readonly capacity: number;
      /** The layout version that added the store. */
      readonly joined: number;
      /** The store's failure domain within the region. */
      readonly zone?: string;
      /** The layout version that removed the store. */
      readonly left: number;
    }[];
    readonly nodes: readonly {
      readonly name: string;
      readonly store: string;
      readonly http: string;
      readonly peer: string;
    }[];
  }[];
  /** Changes of namespaces, tokens and the layout need a majority of these stores. */
  readonly voters: readonly string[];
  readonly retired: readonly {
    readonly store: string;
    /** For display, and to choose among concurrent values. */
    readonly retiredAt: string;
    readonly returnedAs: string | null;
  }[];
  /** Nodes whose cluster files list different stores than this layout. */
  readonly differingNodes: readonly string[];
}

export interface LayoutChange {
  readonly version: number | null;
  /** `stable`: no change is in progress. The other values are the phases of a change, in order. */
  readonly phase: 'stable' | 'announced' | 'copying' | 'both' | 'rewriting' | 'switched' | 'cleaning';
  readonly isPaused: boolean;
  /** The cluster is reverting to the layout from before the change. */
  readonly isCancelled: boolean;
  /** The reason, if the cluster cancelled the last change automatically. */
  readonly reason?: string;
  /** The number of the current phase. 0 if no change is in progress. */
  readonly step: number;
  /** The total number of phases. */
  readonly steps: number;
  /** The data that stores have received so far and did not hold before. */
  readonly copied: {
    readonly keys: number;
    readonly bytes: number;
  };
  readonly planned: {
    readonly keys: number;
    readonly bytes: number;
  } | null;
  /** Stores that have not completed this phase. A change waits for stores that are down. */
  readonly waitingFor: readonly {
    readonly store: string;
    readonly reachable: boolean;
    /** The store has lost rows, and the change waits until it is refilled. */
    readonly needsRefill?: boolean;
  }[];
}

export interface LayoutPlan {
  /** A human-readable summary: whether data would move, and how to start the change. */
  readonly summary: string;
  /** The layout version that the plan is based on. */
  readonly version: number;
  /** The store whose contents all key and byte counts are estimated from. */
  readonly measuredAt: string;
  /** The stores that have lost rows, if any. A change that relies on one of them waits for its refill. */
  readonly incompleteStores?: readonly string[];
  /** The stores that vote on the metadata, before and after the change. */
  readonly voters: {
    readonly before: readonly string[];
    readonly after: readonly string[];
    /** The voters with `"voting": "balanced"`. */
    readonly balanced: readonly string[];
  };
  /** The data that stores must receive, and the stores that can supply it. */
  readonly moves: readonly {
    readonly from: {
      readonly store: string;
      readonly region: string;
    };
    readonly to: {
      readonly store: string;
      readonly region: string;
    };
    readonly partitions: number;
    readonly keys: number;
    readonly bytes: number;
  }[];
  /** The traffic between nodes until every store holds its assigned data. */
  readonly refill: {
    readonly keys: number;
    readonly bytes: number;
    /** The time until the last store has received its data, at `keysPerSecond` and `bytesPerSecond` per store. */
    readonly seconds: number;
    readonly keysPerSecond: number;
    readonly bytesPerSecond: number;
  };
  /** Partitions that will have fewer replicas. */
  readonly thinner: readonly {
    readonly namespaces: readonly string[];
    readonly partitions: number;
    readonly replicasBefore: number;
    readonly replicasAfter: number;
  }[];
  /** How each region's data is distributed over its stores. `null`: the region does not exist. */
  readonly regions: readonly {
    readonly name: string;
    readonly before: {
      readonly stores: readonly {
        readonly name: string;
        readonly keys: number;
        readonly bytes: number;
      }[];
      /** How far the fullest store exceeds its capacity-weighted share: 0.05 is 5%. */
      readonly aboveShare: number;
    } | null;
    readonly after: {
      readonly stores: readonly {
        readonly name: string;
        readonly keys: number;
        readonly bytes: number;
      }[];
      /** How far the fullest store exceeds its capacity-weighted share: 0.05 is 5%. */
      readonly aboveShare: number;
    } | null;
  }[];
  /** For each zone, the namespaces in which some keys are affected by an outage of that zone. */
  readonly zones?: readonly {
    readonly region: string;
    readonly zone: string;
    /** Requests in this region must wait for another region. */
    readonly slower: readonly string[];
    /** Requests at levels quorum and strong fail. */
    readonly withoutMajority: readonly string[];
    /** All requests fail. */
    readonly withoutReplica: readonly string[];
  }[];
  /** Eventual namespaces in which atomic multi-key operations will require a common hash tag. */
  readonly spread?: readonly string[];
  /** Namespaces whose size is unknown to the estimating store. They are excluded from all key and byte counts. */
  readonly uncounted: readonly string[];
}

export interface UpgradeStatus {
  readonly version: string;
  /** False until a pending upgrade is finished: nodes can be rolled back, and new features are disabled. */
  readonly isFinished: boolean;
  /** Nodes that are unreachable or run the previous release. */
  readonly waitingFor: readonly string[];
}

export interface TokenInfo {
  /** Identifies the token for revocation. */
  readonly id: string;
  readonly name: string;
  readonly roles: readonly string[];
  readonly expiresAt: string | null;
}

export interface NewToken {
  /** Identifies the token for revocation. */
  readonly id: string;
  readonly name: string;
  readonly roles: readonly string[];
  readonly expiresAt: string | null;
  /** Send it as `Authorization: Bearer TOKEN`. It cannot be retrieved later. */
  readonly token: string;
}

export interface RoleInfo {
  readonly name: string;
  readonly grants: readonly {
    readonly verbs: readonly ('read' | 'write' | 'delete' | 'list' | 'monitor' | 'admin')[];
    /** A namespace name, or a name prefix followed by `*`. `*` alone also covers the cluster as a whole. */
    readonly namespace: string;
    /** Restricts the permission to keys with this prefix. Default: all keys. */
    readonly prefix?: string;
  }[];
}

export interface ReplicateAnswer {
  /** Records that changed this store. */
  readonly applied: number;
  /** Records that this store already had. */
  readonly ignored: number;
  /** Applied records whose key now has several concurrent values. */
  readonly concurrent: number;
}

export interface ChangePage {
  readonly store: string;
  readonly changes: readonly {
    readonly sequence: number;
    /** A versioned record. `body: null` is a tombstone. Without siblings, the key was deleted or has expired. */
    readonly record: {
      readonly namespace: string;
      readonly key: string;
      /** For each store, the highest sequence that the record includes. */
      readonly vector: Readonly<Record<string, number>>;
      readonly siblings: readonly {
        readonly store: string;
        readonly sequence: number;
        /** Milliseconds since the Unix epoch. */
        readonly timeMs: number;
        readonly body: string | null;
        readonly contentType: string;
        /** The sibling belongs to a counter, or sets a new TTL for other siblings. `body` then has a special format. */
        readonly kind?: 'part' | 'overwrite' | 'lifetime';
        readonly expiresAtMs: number | null;
        /** The writes that the writer's session had seen. */
        readonly session?: Readonly<Record<string, number>>;
        /** Metadata that the write recorded for later merges. Import it unchanged. */
        readonly notes?: string;
      }[];
      /** Values hidden by a later concurrent write. */
      readonly ledger?: readonly {
        readonly store: string;
        readonly sequence: number;
        /** Milliseconds since the Unix epoch. */
        readonly timeMs: number;
        readonly body: string | null;
        readonly contentType: string;
        /** The sibling belongs to a counter, or sets a new TTL for other siblings. `body` then has a special format. */
        readonly kind?: 'part' | 'overwrite' | 'lifetime';
        readonly expiresAtMs: number | null;
        /** The writes that the writer's session had seen. */
        readonly session?: Readonly<Record<string, number>>;
        /** Milliseconds since the Unix epoch. */
        readonly hiddenAtMs: number;
        /** Milliseconds since the Unix epoch. */
        readonly keepUntilMs: number;
      }[];
      /** Set if the key has partial updates: the record in an internal format, as base64. An import uses this field and ignores `siblings`, in which the updates are already applied. */
      readonly stored?: string;
    };
  }[];
  /** Pass this as `since` in the next request. */
  readonly upTo: number;
  /** Whether there are no further changes. */
  readonly isComplete: boolean;
}

export interface SyncAnswer {
  readonly partitionsCompared: number;
  readonly partitionsDifferent: number;
  readonly recordsSent: number;
  readonly recordsReceived: number;
  readonly tookMs: number;
  /** The compared stores that have lost rows, if any. They differ from the others until they are refilled. */
  readonly incompleteStores?: readonly string[];
}

export interface BackupStatus {
  readonly stores: readonly {
    readonly store: string;
    readonly region: string;
    readonly node: string;
    readonly state: 'none' | 'running' | 'done' | 'failed';
    readonly target: string | null;
    readonly startedAtMs: number | null;
    readonly completeAtMs: number | null;
    /** The changes since the previous backup. */
    readonly records: number;
    readonly bytes: number;
    /** Progress of the copy, from 0 to 1. */
    readonly share: number;
    readonly problem: string | null;
  }[];
  /** Unreachable stores. */
  readonly missing: readonly string[];
  /** Namespaces not covered by any target in the cluster file. */
  readonly uncovered: readonly string[];
  readonly targets: readonly {
    readonly target: string;
    readonly restorableAtMs: number | null;
    /** Namespaces for which too few stores are known to have a copy. */
    readonly lacking: readonly string[];
    /** Where the target is. */
    readonly region?: string;
    /** Namespaces that the target does not receive, because of where it is. */
    readonly omitted: readonly string[];
  }[];
}

export interface RestoreCounts {
  readonly written: number;
  /** Keys that already had a value and were left unchanged. */
  readonly kept: number;
  /** The names of those keys, if there are any. */
  readonly keptKeys?: readonly string[];
  /** Keys whose values have expired since the backup. */
  readonly expired: number;
  /** Keys skipped because they include updates that have not yet arrived from another store and would be counted twice. */
  readonly postponed?: number;
}

export interface MetricsSummary {
  readonly node: string;
  readonly region: string;
  /** `leveldb` or `postgres`. */
  readonly engine?: string;
  readonly uptimeSeconds: number;
  /** Key operations since the node started. */
  readonly operationsTotal: number;
  readonly lastMinute: {
    /** The time covered: 60 to 70 seconds, or less after a start. */
    readonly seconds: number;
    /** Completed key operations, including those with an error. */
    readonly operations: number;
    readonly operationsPerSecond: number;
    /** Null without operations. Percentiles are rounded up to a histogram bucket, and are at most 10000. */
    readonly latencyMs: {
      readonly mean: number | null;
      readonly p50: number | null;
      readonly p95: number | null;
      readonly p99: number | null;
    };
    /** Operations with a status of 500 or above. */
    readonly failed: number;
    /** Requests rejected by a rate limit or overload. Not counted as operations. */
    readonly refused: number;
    /** Operations by error code, including client errors. */
    readonly errors: Readonly<Record<string, number>>;
  };
  readonly cache?: {
    /** Reads that the cache could have served, including those that bypassed it. */
    readonly reads: number;
    readonly hits: number;
    readonly hitRate: number | null;
  } | null;
  /** The highest current lag to each region. Null if unknown. */
  readonly replicationLagMs: Readonly<Record<string, number | null>>;
  readonly unreachablePeers: readonly string[];
  readonly keys: number | null;
  readonly dataBytes: number | null;
  /** Resident memory of the process. */
  readonly memoryBytes: number;
}
