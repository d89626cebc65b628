// The package ships this file as the type declarations of `meridian/testing`, so it contains only types.
import type { ClientOptions, MeridianClient, NamespaceSettings } from '@meridian/client';

export interface TestClusterOptions {
  /** The names of the regions, each with one node. By default there is one, `local`. */
  readonly regions?: readonly string[] | undefined;
  /** Namespaces to create, by name. */
  readonly namespaces?: Readonly<Record<string, NamespaceSettings>> | undefined;
  /** The round-trip time between any two regions, in milliseconds. The default is 0. */
  readonly rttMs?: number | undefined;
}

/** Real nodes on free ports of this machine, with their data in a temporary directory. An omitted region defaults to the first region. */
export interface TestCluster {
  readonly regions: readonly string[];
  /** The URL of the first region. */
  readonly endpoint: string;
  endpointOf(region: string): string;
  /** The URL for a Redis client. */
  redisUrl(region?: string, namespace?: string): string;
  /** A new client, with its own session. */
  client(region?: string, options?: Omit<ClientOptions, 'endpoint'>): MeridianClient;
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
