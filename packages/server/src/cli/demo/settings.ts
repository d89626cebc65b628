import type { MeasuredRegion } from '../../config/measured-regions.ts';

/** The settings that determine a demo's cluster file. */
export interface DemoSettings {
  /** The regions, with their locations. */
  readonly places: readonly MeasuredRegion[];
  /** The first node's HTTP port. The other ports are offsets from it. */
  readonly basePort: number;
  /** Excludes nodes added by `demo add-node`. With PostgreSQL, these initial nodes share the region's database. */
  readonly nodesPerRegion: number;
  /** Whether `--zones` gave the number of nodes. */
  readonly hasZones?: boolean;
  /** An absolute path to an existing directory. */
  readonly dataDir: string;
  readonly engine: Engine;
  readonly hasCache?: boolean;
  /** Whether the nodes use TLS and access control. */
  readonly isSecure: boolean;
}

export type Engine = 'leveldb' | 'postgres';
