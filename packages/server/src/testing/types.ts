// The package has this file as the declarations of `meridian/testing`, so it contains only types.
import type { ClientOptions, MeridianClient, NamespaceSettings } from '@meridian/client';

export interface TestClusterOptions {
  /** The names of the regions, each with one node. By default there is one, `local`. */
  readonly regions?: readonly string[] | undefined;
  /** Namespaces to create, by name. */
  readonly namespaces?: Readonly<Record<string, NamespaceSettings>> | undefined;
  /** The round trip between any two regions, in milliseconds. The default is 0. */
  readonly rttMs?: number | undefined;
}

/** Real nodes on free ports of this machine, with their data in a temporary folder. Where no region is named, the first is meant. */
export interface TestCluster {
  readonly regions: readonly string[];
  /** The URL of the first region. */
  readonly endpoint: string;
  endpointOf(region: string): string;
  /** For a client of Redis. */
  redisUrl(region?: string, namespace?: string): string;
  /** A new client, with a session of its own. */
  client(region?: string, options?: Omit<ClientOptions, 'endpoint'>): MeridianClient;
  /** Lets nothing pass between two regions, or between one and all others. Resolves once their nodes have noticed. */
  split(region: string, other?: string): Promise<void>;
  /** Ends all splits. Resolves once every region has every write. */
  heal(): Promise<void>;
  /** Resolves once every region has the writes of all regions that it reaches. */
  settle(): Promise<void>;
  /** Ends the nodes, and deletes their data. They also end with this process, even if it is killed. */
  stop(): Promise<void>;
}

export type StartCluster = (options?: TestClusterOptions) => Promise<TestCluster>;
