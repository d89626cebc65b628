// The package ships this file as the type declarations of `meridian/testing`, so it contains only types.
import type { ClientOptions, MeridianClient, NamespaceSettings } from '@meridian/client';

export interface TestClusterOptions {
  /** The names of the regions. By default there is one, `local`. */
  readonly regions?: readonly string[] | undefined;
  /**
   * The default is 1, and that node has the name of its region. Several are named `us-1`, `us-2` and so on. They count
   * as one machine, so only one of them has each key, unless the namespace's `placement` asks for more replicas.
   */
  readonly nodesPerRegion?: number | undefined;
  /**
   * In place of `nodesPerRegion`: each region has a node in each of 2 or 3 zones, and namespaces are placed as in
   * production. A single region with three zones has three replicas, so any one of its nodes may be stopped.
   */
  readonly zones?: number | undefined;
  /** Whether requests need a token. */
  readonly access?: boolean | undefined;
  /** Namespaces to create, by name. */
  readonly namespaces?: Readonly<Record<string, NamespaceSettings>> | undefined;
  /** The round-trip time between any two regions, in milliseconds. The default is 0. */
  readonly rttMs?: number | undefined;
}

/** Real nodes on free ports of this machine, with their data in a temporary directory. A `place` is the name of a region or of a node, and defaults to the first region. */
export interface TestCluster {
  readonly regions: readonly string[];
  readonly nodes: readonly string[];
  /** The URL of the first node. */
  readonly endpoint: string;
  /** With the option `access`: a token with the role `admin`. */
  readonly adminToken: string | undefined;
  /** The URL of a node, or of a region's first node. */
  endpointOf(place: string): string;
  /** The URL for a Redis client, with `adminToken`. */
  redisUrl(place?: string, namespace?: string): string;
  /** A new client of a node, or of all nodes of a region. It has `adminToken`, unless the options name a `token`. */
  client(place?: string, options?: Omit<ClientOptions, 'endpoint'>): MeridianClient;
  /** Kills a node, or all nodes of a region. Resolves once the others have noticed. */
  stopNode(place: string): Promise<void>;
  /** Starts them again, with their data. Resolves once they have caught up. */
  startNode(place: string): Promise<void>;
  /** Moves the nodes' clocks forward, so that keys, locks and tokens expire. */
  advanceTime(ms: number): Promise<void>;
  /** Creates a network partition between two regions, or between one region and all others. Resolves once their nodes have detected it. */
  split(region: string, other?: string): Promise<void>;
  /** Heals all network partitions. Resolves once every region has every write. */
  heal(): Promise<void>;
  /** Resolves once every region has the writes of all regions that it can reach. */
  settle(): Promise<void>;
  /** Stops the nodes, and deletes their data. The nodes also stop with this process, even if it is killed. */
  stop(): Promise<void>;
}

export type StartCluster = (options?: TestClusterOptions) => Promise<TestCluster>;
