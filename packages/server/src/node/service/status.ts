import type { AccessMode } from '@meridian/core/access/access-rules';
import type { NodeName, RegionName, StoreId, StoreName } from '@meridian/core/ids';
import type { Placement } from '@meridian/core/placement/layout';
import type { Hop } from './key-values.ts';
import type { LayoutChangeStatus } from './layout.ts';
import type { Caller, Level, RequestOptions } from './request.ts';
import { forEverybody, onCluster, onKey, type Rights } from './rights.ts';

export interface StatusService {
  /** Only the summary for clients that may not see more. */
  health(caller: Caller): Promise<Health | HealthSummary>;
  /** Whether requests should be sent here. */
  isReady(): boolean;
  /** Whether the cluster works as seen from here: this store takes writes, and more than half of all stores work. */
  isClusterWell(): boolean;
  regions(caller: Caller): Promise<readonly RegionStatus[]>;
  ring(namespace: string, key: string, caller: Caller): Promise<RingAnswer>;
}

export const STATUS_RIGHTS: Rights<StatusService> = {
  health: {
    // Load balancers ask without credentials, so a client without the right is not refused.
    show: async (guard, asked: Promise<Health>) => {
      const health = await asked;
      return guard.mayMonitor ? { ...health, access: guard.mode } : { status: health.status };
    },
  },
  isReady: forEverybody,
  isClusterWell: forEverybody,
  regions: onCluster('monitor'),
  ring: onKey('monitor'),
};

export interface SlowRequestService {
  /** The slowest operations on keys of the last minutes, the slowest first. */
  list(caller: Caller): readonly SlowRequest[];
}

export const SLOW_REQUEST_RIGHTS: Rights<SlowRequestService> = {
  list: onCluster('monitor'),
};

/** It has no key, because the right `monitor` shows none. */
export interface SlowRequest {
  readonly requestId: string;
  /** When it ended. */
  readonly atMs: number;
  readonly operation: string;
  /** `null` if there is no such namespace. */
  readonly namespace: string | null;
  readonly level: Level;
  /** `ok`, or the code of the error. */
  readonly outcome: string;
  readonly tookMs: number;
  /** Empty for most errors. */
  readonly hops: readonly Hop[];
}

export interface UpgradeService {
  status(caller: Caller): UpgradeStatus;
  /** Turns on what the previous release does not know. No node can go back to it afterwards. @throws UPGRADE_NOT_READY */
  finish(options: RequestOptions): Promise<UpgradeStatus>;
}

export const UPGRADE_RIGHTS: Rights<UpgradeService> = {
  status: onCluster('monitor'),
  finish: onCluster('admin', { act: 'finish upgrade' }),
};

/** What everybody may know of a node's health. */
export interface HealthSummary {
  readonly status: 'ok' | 'degraded' | 'stopping';
}

export interface Health extends HealthSummary {
  readonly node: NodeName;
  readonly region: RegionName;
  readonly version: string;
  /** Whether this node has zstd, to pack large values. */
  readonly canPack?: boolean;
  readonly uptimeSeconds: number;
  readonly store: {
    readonly id: StoreId;
    readonly name: StoreName;
    readonly engine: string;
    readonly sequence: number;
    /** `null` if the store does not answer. */
    readonly keys: number | null;
    readonly bytesUsed: number | null;
    /** `null` also for databases, which do not report it. */
    readonly bytesFree: number | null;
    /** `false` while a new store copies the data of its peers. It does not count in a quorum then. */
    readonly isFilled: boolean;
    readonly isWritable: boolean;
  };
  /** The largest namespaces of this store, the largest first. The figures are some seconds old. */
  readonly namespaces: readonly NamespaceUsage[];
  /** Namespaces that are full or nearly so, the fullest first. */
  readonly nearQuota: readonly QuotaUsage[];
  readonly localReads: readonly LeaseHolders[];
  readonly peers: readonly PeerHealth[];
  readonly upgrade: Omit<UpgradeStatus, 'version'>;
  readonly layout: LayoutHealth;
  readonly removal: RemovalHealth;
  readonly backups: readonly BackupHealth[];
  /** What operators must know of this node, a phrase for each. */
  readonly problems: readonly string[];
  /** `open`: the cluster file has no section `access`, so every client may do everything. */
  readonly access: 'open' | AccessMode;
}

export interface PeerHealth {
  readonly node: NodeName;
  readonly region: RegionName;
  /** Of its program; `null` until the node was heard from. */
  readonly version: string | null;
  readonly reachable: boolean;
  readonly rttMs: number | null;
  /** Age of the oldest change of this node that the peer has not applied. 0 if it has all. */
  readonly lagMs: number | null;
}

export interface LayoutHealth extends LayoutChangeStatus {
  /** Nodes whose cluster files have other stores than the agreed layout. */
  readonly differingNodes: readonly NodeName[];
  /** Retired stores that have not come back. */
  readonly retired: readonly StoreName[];
}

/** The last copy of this node's store to a target for backups. */
export interface BackupHealth {
  readonly target: string;
  /** Since when the target lacks changes. `null` before the first copy. */
  readonly ageSeconds: number | null;
  /** Why the last copy failed. */
  readonly problem: string | null;
}

/** Deleted and expired keys that this node's store cannot remove yet, because other stores may not have seen that they are gone. */
export interface RemovalHealth {
  readonly waitingKeys: number;
  readonly waitingBytes: number;
  /** A key can wait for several stores. */
  readonly waitingFor: readonly {
    readonly store: StoreName;
    readonly keys: number;
    readonly bytes: number;
    /** When the first of these keys was deleted or expired. */
    readonly sinceMs: number;
  }[];
}

/** What a namespace takes in one store. */
export interface NamespaceUsage {
  readonly name: string;
  /** Keys with a value, and the bytes of their records. `null` until all were counted after a start. */
  readonly keys: number | null;
  readonly bytes: number | null;
}

/** How much of its quota a namespace uses. */
export interface QuotaUsage {
  readonly name: string;
  /** Of one copy of its keys and values. */
  readonly bytes: number;
  readonly quotaBytes: number;
}

export interface RegionStatus {
  readonly name: RegionName;
  readonly latitude: number;
  readonly longitude: number;
  readonly nodes: readonly {
    readonly name: NodeName;
    readonly http: string;
    readonly store: StoreName;
    /** Of its program; `null` until the node was heard from. */
    readonly version: string | null;
    readonly reachable: boolean;
    readonly rttMs: number | null;
    readonly lagMs: number | null;
    readonly keys: number | null;
    readonly bytes: number | null;
    /** What operators must know of it, a phrase for each. */
    readonly problems: readonly string[];
    /** The stores that it cannot reach itself, as it said last. `null` if it has not: nodes of 0.1.0 never do. */
    readonly unreachable: readonly StoreName[] | null;
  }[];
  readonly reachable: boolean;
  readonly rttMs: number | null;
  readonly lagMs: number | null;
  readonly keys: number | null;
  readonly bytes: number | null;
}

export interface RingAnswer {
  readonly key: string;
  readonly namespace: string;
  readonly partition: number;
  readonly placement: Placement;
  readonly preferenceList: readonly {
    readonly store: StoreName;
    readonly region: RegionName;
    readonly nodes: readonly NodeName[];
    readonly reachable: boolean;
    readonly why: string;
  }[];
}

export interface UpgradeStatus {
  /** The version of the program that this node runs. */
  readonly version: string;
  /** `false` while an operator has yet to finish an upgrade: nodes can go back, and new features are off. */
  readonly isFinished: boolean;
  /** Nodes that cannot be reached or run the previous release. The upgrade cannot be finished before. */
  readonly waitingFor: readonly NodeName[];
}

/** The regions that hold leases in a namespace, as far as one node knows. */
export interface LeaseHolders {
  readonly name: string;
  readonly regions: readonly string[];
}
