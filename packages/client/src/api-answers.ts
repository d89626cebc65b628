/**
 * The answers of the administration, generated from the schemas of the routes: `npm run client-types`. Fields that nodes of the
 * oldest supported release do not send are optional.
 */

export interface HealthAnswer {
  readonly status: 'ok' | 'degraded' | 'stopping';
  /** `serving`, or what is the matter with the node, such as `catching-up`. */
  readonly state?: string;
  readonly node: string;
  readonly region: string;
  readonly version: string;
  /** False if the node packs no values, because it runs on a Node without zstd. */
  readonly canPack?: boolean;
  readonly uptimeSeconds: number;
  readonly store: {
    readonly id: string;
    readonly name: string;
    readonly engine: string;
    readonly sequence: number;
    readonly keys: number | null;
    readonly bytesUsed: number | null;
    readonly bytesFree: number | null;
    readonly isFilled: boolean;
    readonly isWritable: boolean;
  };
  /** The largest namespaces in the store of this node. `null` until their keys were counted after a start. */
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
    /** Each region reads only the keys that it wrote last. */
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
    readonly link?: {
      /** What this node has sent to the peer since its start, before compression, by the kind of traffic. */
      readonly sentBytes: Readonly<Record<string, number>>;
      /** Over the last few seconds. */
      readonly bytesPerSecond: number;
      /** What waits in this node's memory for the link. */
      readonly queuedBytes: number;
      /** For how long bulk data has had to wait for the link, or 0. */
      readonly fullForMs: number;
      /** Whether the peer is heard, but large data does not get through. */
      readonly isFailing?: boolean;
      readonly via: string | null;
    };
  }[];
  readonly upgrade: {
    /** False while an upgrade waits to be finished: nodes can go back, and new features are off. */
    readonly isFinished: boolean;
    /** Nodes that cannot be reached or run the previous release. */
    readonly waitingFor: readonly string[];
  };
  readonly layout: {
    readonly version: number | null;
    /** `stable`: no change is under way. The others are the phases of a change, in order. */
    readonly phase: 'stable' | 'announced' | 'copying' | 'both' | 'rewriting' | 'switched' | 'cleaning';
    readonly isPaused: boolean;
    /** The cluster goes back to the layout from which the change began. */
    readonly isCancelled: boolean;
    /** Why the cluster itself cancelled the last change. */
    readonly reason?: string;
    /** The number of the phase. 0 if no change is under way. */
    readonly step: number;
    /** How many phases a change has. */
    readonly steps: number;
    /** What the stores have got so far that they did not hold before. */
    readonly copied: {
      readonly keys: number;
      readonly bytes: number;
    };
    readonly planned: {
      readonly keys: number;
      readonly bytes: number;
    } | null;
    /** Stores that have not done their work in this phase. A change waits for stores that are down. */
    readonly waitingFor: readonly {
      readonly store: string;
      readonly reachable: boolean;
    }[];
    /** Nodes whose cluster files have other stores than the agreed layout. */
    readonly differingNodes: readonly string[];
    /** Retired stores that have not come back. */
    readonly retired: readonly string[];
  };
  /** Deleted and expired keys that stay until these stores have seen that they are gone. */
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
  /** The last copy of this store in each backup. */
  readonly backups: readonly {
    readonly target: string;
    readonly ageSeconds: number | null;
    readonly problem: string | null;
  }[];
  /** The background jobs of this node, since its start. Nodes before 0.7.0 report none. */
  readonly jobs?: readonly {
    readonly name: string;
    readonly state: 'idle' | 'running' | 'waiting' | 'failing';
    /** How many items wait. Each job has its own kind of items. */
    readonly backlog: number;
    /** For how long it has had work that is due, without finishing it. */
    readonly lagMs: number;
    readonly isBehind: boolean;
    readonly failures: number;
    readonly lastSuccessAgeMs: number | null;
    readonly lastError: string | null;
    readonly lastErrorAgeMs: number | null;
  }[];
  /** What operators must know of the node, such as a full disk or a wrong clock. A phrase for each. */
  readonly problems: readonly string[];
  /** Whether data may go to other nodes without TLS, although they are on other machines or clients use TLS. */
  readonly hasUnencryptedLinks?: boolean;
  /** The tokens that end within two weeks, the earliest first. */
  readonly endingTokens?: readonly {
    readonly id: string;
    readonly name: string;
    readonly expiresAtMs: number;
  }[];
  /** `open`: everybody may do everything. `log`: also, but what `enforce` would refuse is logged. */
  readonly access: 'open' | 'log' | 'enforce';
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
    readonly state?: string | null;
    /** What operators must know of the node, such as a full disk or a wrong clock. A phrase for each. */
    readonly problems: readonly string[];
    readonly unreachable: readonly string[] | null;
    readonly troubledLinks?: readonly {
      readonly to: string;
      /** For how long bulk data has had to wait for the link, or 0. */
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
  /** From the header `traceparent`, if the request had one. */
  readonly traceId?: string;
  /** When it ended. */
  readonly atMs: number;
  readonly operation: string;
  readonly namespace: string | null;
  readonly level: 'eventual' | 'session' | 'quorum' | 'strong';
  /** `ok`, or the code of the error. */
  readonly outcome: string;
  readonly tookMs: number;
  /** How many like operations with this id were slow. This is the slowest of them. */
  readonly count: number;
  /** The other nodes that it waited for, as in a receipt. Empty for most errors. */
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
  readonly cpu?: {
    /** The cores that the node may use. */
    readonly cores: number;
    /** How many of them were idle. */
    readonly idleCores: number;
    /** The share of the time in which the node's event loop worked. */
    readonly busyShare: number;
  } | null;
  readonly openFiles: number | null;
  readonly openFilesMax: number | null;
  readonly certificateExpiresAtMs: number | null;
  readonly hasAlertWebhook: boolean;
  /** Whether the cluster file has that setting. */
  readonly emptyNodesWait?: boolean;
  /** Redis commands that have run in parts. */
  readonly nonAtomic?: readonly {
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
  /** The deleted and expired keys that the store still has. */
  readonly keysLeft: number;
  /** The stores for which their removal waits. */
  readonly waitingFor: readonly string[];
  /** False for a database, whose files no node can rewrite. */
  readonly hasOwnFiles: boolean;
  readonly answersUntilMs: number | null;
  readonly unerased?: {
    /** How many keys may have values that no read returns. */
    readonly keyCount: number;
    /** The first of them, as far as the client may read them. */
    readonly keys: readonly {
      readonly namespace: string;
      readonly key: string;
    }[];
    /** The namespaces of which an unfinished restore has a copy. */
    readonly restores: readonly string[];
  };
  readonly problem: string | null;
}

export interface NodeHistory {
  readonly node: string;
  /** The clock of the node, which all times here come from. */
  readonly nowMs: number;
  /** One for each ten seconds, the oldest first. */
  readonly periods: readonly {
    readonly endMs: number;
    readonly lengthMs: number;
    /** Operations on keys that have ended, in whatever way. */
    readonly operations: number;
    /** Those that ended with a status of 500 or above. */
    readonly failed: number;
    /** Requests that a limit has refused. They are not among the operations. */
    readonly refused: number;
    readonly meanMs: number | null;
    readonly p99Ms: number | null;
    /** The highest lag to each region whose lag is known. */
    readonly lagMs: Readonly<Record<string, number>>;
  }[];
  /** The newest first. */
  readonly events: readonly {
    readonly atMs: number;
    readonly kind: 'problem' | 'recovery' | 'change';
    /** A sentence for people. Its wording may change. */
    readonly text: string;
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
  /** The stores that had lost their data; none if there was no loss. */
  readonly stores: readonly string[];
  /** The namespaces that may lack acknowledged writes. */
  readonly namespaces: readonly string[];
  /** All strong namespaces, if their versions were raised because disks may have been put back. */
  readonly raised?: readonly string[];
}

export interface LoneStart {
  readonly node: string;
  /** `false` if the node was serving already. */
  readonly wasWaiting: boolean;
}

export interface LayoutInfo {
  /** Rises with each change. It is also the `ETag`. */
  readonly version: number;
  /** `stable`: no change is under way. The others are the phases of a change, in order. */
  readonly phase: 'stable' | 'announced' | 'copying' | 'both' | 'rewriting' | 'switched' | 'cleaning';
  readonly regions: readonly {
    readonly name: string;
    readonly stores: readonly {
      readonly name: string;
      /** Its share of the data of its region is this, divided by the sum of all. */
      readonly capacity: number;
      /** The version of the layout that added it. */
      readonly joined: number;
      /** Its failure domain within the region. */
      readonly zone?: string;
    }[];
    readonly formerStores: readonly {
      readonly name: string;
      /** Its share of the data of its region is this, divided by the sum of all. */
      readonly capacity: number;
      /** The version of the layout that added it. */
      readonly joined: number;
      /** Its failure domain within the region. */
      readonly zone?: string;
      /** The version of the layout that removed it. */
      readonly left: number;
    }[];
    readonly nodes: readonly {
      readonly name: string;
      readonly store: string;
      readonly http: string;
      readonly peer: string;
    }[];
  }[];
  readonly retired: readonly {
    readonly store: string;
    /** For display, and to choose among concurrent values. */
    readonly retiredAt: string;
    readonly returnedAs: string | null;
  }[];
  /** Nodes whose cluster files have other stores than this layout. */
  readonly differingNodes: readonly string[];
}

export interface LayoutChange {
  readonly version: number | null;
  /** `stable`: no change is under way. The others are the phases of a change, in order. */
  readonly phase: 'stable' | 'announced' | 'copying' | 'both' | 'rewriting' | 'switched' | 'cleaning';
  readonly isPaused: boolean;
  /** The cluster goes back to the layout from which the change began. */
  readonly isCancelled: boolean;
  /** Why the cluster itself cancelled the last change. */
  readonly reason?: string;
  /** The number of the phase. 0 if no change is under way. */
  readonly step: number;
  /** How many phases a change has. */
  readonly steps: number;
  /** What the stores have got so far that they did not hold before. */
  readonly copied: {
    readonly keys: number;
    readonly bytes: number;
  };
  readonly planned: {
    readonly keys: number;
    readonly bytes: number;
  } | null;
  /** Stores that have not done their work in this phase. A change waits for stores that are down. */
  readonly waitingFor: readonly {
    readonly store: string;
    readonly reachable: boolean;
  }[];
}

export interface LayoutPlan {
  /** For people: whether anything would move, and how to begin. Since 0.8.0. */
  readonly summary?: string;
  /** The version of the layout on which the plan was made. */
  readonly version: number;
  /** All keys and bytes are estimates from what this store holds. */
  readonly measuredAt: string;
  /** What stores must get, and from which store they can. */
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
  /** What the nodes send each other until all stores have what they must hold. */
  readonly refill: {
    readonly keys: number;
    readonly bytes: number;
    /** Until the last store is filled, at the two rates for each store. */
    readonly seconds: number;
    readonly keysPerSecond: number;
    readonly bytesPerSecond: number;
  };
  /** Partitions with fewer replicas afterwards. */
  readonly thinner: readonly {
    readonly namespaces: readonly string[];
    readonly partitions: number;
    readonly replicasBefore: number;
    readonly replicasAfter: number;
  }[];
  /** How the data of each region is spread over its stores. `null`: there is no such region. */
  readonly regions: readonly {
    readonly name: string;
    readonly before: {
      readonly stores: readonly {
        readonly name: string;
        readonly keys: number;
        readonly bytes: number;
      }[];
      /** How far the fullest store is above its share by capacity: 0.05 is 5%. */
      readonly aboveShare: number;
    } | null;
    readonly after: {
      readonly stores: readonly {
        readonly name: string;
        readonly keys: number;
        readonly bytes: number;
      }[];
      /** How far the fullest store is above its share by capacity: 0.05 is 5%. */
      readonly aboveShare: number;
    } | null;
  }[];
  /** For each zone, the namespaces in which some keys suffer while it is down. */
  readonly zones?: readonly {
    readonly region: string;
    readonly zone: string;
    /** Requests in this region wait for another one. */
    readonly slower: readonly string[];
    /** Requests at levels quorum and strong fail. */
    readonly withoutMajority: readonly string[];
    /** All requests fail. */
    readonly withoutReplica: readonly string[];
  }[];
  /** Eventual namespaces in which an atomic step will need keys with a common hash tag. */
  readonly spread?: readonly string[];
  /** Namespaces whose size that store does not know. They are left out of all keys and bytes. */
  readonly uncounted: readonly string[];
}

export interface UpgradeStatus {
  readonly version: string;
  /** False while an upgrade waits to be finished: nodes can go back, and new features are off. */
  readonly isFinished: boolean;
  /** Nodes that cannot be reached or run the previous release. */
  readonly waitingFor: readonly string[];
}

export interface TokenInfo {
  /** To be used for revoking it. */
  readonly id: string;
  readonly name: string;
  readonly roles: readonly string[];
  readonly expiresAt: string | null;
}

export interface NewToken {
  /** To be used for revoking it. */
  readonly id: string;
  readonly name: string;
  readonly roles: readonly string[];
  readonly expiresAt: string | null;
  /** To be sent as `Authorization: Bearer TOKEN`. It cannot be shown again. */
  readonly token: string;
}

export interface RoleInfo {
  readonly name: string;
  readonly grants: readonly {
    readonly verbs: readonly ('read' | 'write' | 'delete' | 'list' | 'monitor' | 'admin')[];
    /** A name, or the beginning of names with `*` at its end. `*` also covers the cluster as a whole. */
    readonly namespace: string;
    /** Only keys that begin with this. Default: all keys. */
    readonly prefix?: string;
  }[];
}

export interface ReplicateAnswer {
  /** Records that changed something here. */
  readonly applied: number;
  /** Records that this store had already. */
  readonly ignored: number;
  /** Applied records whose key has several concurrent values now. */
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
        /** Milliseconds since 1970. */
        readonly timeMs: number;
        readonly body: string | null;
        readonly contentType: string;
        /** Belongs to a counter, or is a new TTL for other siblings. `body` has a form of its own then. */
        readonly kind?: 'part' | 'overwrite' | 'lifetime';
        readonly expiresAtMs: number | null;
        /** What the session of the writer had seen. */
        readonly session?: Readonly<Record<string, number>>;
        /** What the write has noted for later merges. Import it as it was exported. */
        readonly notes?: string;
      }[];
      /** Values that a later concurrent write has hidden. */
      readonly ledger?: readonly {
        readonly store: string;
        readonly sequence: number;
        /** Milliseconds since 1970. */
        readonly timeMs: number;
        readonly body: string | null;
        readonly contentType: string;
        /** Belongs to a counter, or is a new TTL for other siblings. `body` has a form of its own then. */
        readonly kind?: 'part' | 'overwrite' | 'lifetime';
        readonly expiresAtMs: number | null;
        /** What the session of the writer had seen. */
        readonly session?: Readonly<Record<string, number>>;
        /** Milliseconds since 1970. */
        readonly hiddenAtMs: number;
        /** Milliseconds since 1970. */
        readonly keepUntilMs: number;
      }[];
      /** Set if the key was changed in place: the record in a form of its own, as base64. An import takes this, and ignores `siblings`, which have the changes applied. */
      readonly stored?: string;
    };
  }[];
  /** To be sent as the next `since`. */
  readonly upTo: number;
  /** Whether these were the last changes. */
  readonly isComplete: boolean;
}

export interface SyncAnswer {
  readonly partitionsCompared: number;
  readonly partitionsDifferent: number;
  readonly recordsSent: number;
  readonly recordsReceived: number;
  readonly tookMs: number;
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
    /** What had changed since the backup before. */
    readonly records: number;
    readonly bytes: number;
    /** How far the copy is, from 0 to 1. */
    readonly share: number;
    readonly problem: string | null;
  }[];
  /** Stores that cannot be reached. */
  readonly missing: readonly string[];
  /** Namespaces that no target of the cluster file gets. */
  readonly uncovered: readonly string[];
  /** Nodes of 0.7.0 and earlier leave it out. */
  readonly targets?: readonly {
    readonly target: string;
    readonly restorableAtMs: number | null;
    /** Namespaces for which too few stores are known to have a copy. */
    readonly lacking: readonly string[];
  }[];
}

export interface RestoreCounts {
  readonly written: number;
  /** Keys that have a value, and keep it. */
  readonly kept: number;
  /** Keys whose values have expired since. */
  readonly expired: number;
  /** Keys that were left out, because they include changes that have not arrived from another store and would count twice. */
  readonly postponed?: number;
}

export interface MetricsSummary {
  readonly node: string;
  readonly region: string;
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
  /** The highest current lag to each region. Null if unknown. */
  readonly replicationLagMs: Readonly<Record<string, number | null>>;
  readonly unreachablePeers: readonly string[];
  readonly keys: number | null;
  readonly dataBytes: number | null;
  /** Resident memory of the process. */
  readonly memoryBytes: number;
}
