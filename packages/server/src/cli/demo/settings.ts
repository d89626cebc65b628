import type { WanPlace } from '../../config/wan-places.ts';

/** What shapes the cluster file of a demo. */
export interface DemoSettings {
  readonly places: readonly WanPlace[];
  readonly basePort: number;
  /** Without the nodes of `demo add-node`. With PostgreSQL, they share the region's database. */
  readonly nodesPerRegion: number;
  /** An absolute path to an existing folder. */
  readonly dataDir: string;
  readonly engine: Engine;
  readonly hasCache?: boolean;
  /** Whether its nodes use TLS and access control. */
  readonly isSecure: boolean;
}

export type Engine = 'leveldb' | 'postgres';
