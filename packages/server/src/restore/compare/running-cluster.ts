import type { LiveKey, ReturnedValue } from '../contract/live-key.ts';

/** The calls that a comparison with a backup makes. They only read. `cli/backup/running-cluster.ts` makes them over HTTP. */
export interface RunningCluster {
  nowMs(): number;
  namespaceNames(): Promise<readonly string[]>;
  /** `undefined` if there is no such namespace. One that is created anew or restored from a backup has another id. */
  namespaceId(name: string): Promise<string | undefined>;
  /** Lists the keys in order, as a quorum shows them. */
  list(namespace: string): AsyncIterable<LiveKey>;
  /** `undefined` while the layout changes. */
  layoutVersion(): Promise<number | undefined>;
  /** All stores by name. The value is `undefined` for one of which no node answers. */
  stores(): Promise<ReadonlyMap<string, RunningStore | undefined>>;
  replicasOf(namespace: string, key: string): Promise<readonly string[]>;
}

export interface RunningStore {
  readonly id: string;
  /** Reads the keys at level `eventual`, so the store itself answers for those that it holds. */
  read(namespace: string, keys: readonly string[]): Promise<readonly (readonly ReturnedValue[])[]>;
  /** A page of the store's change feed. `undefined` if it has removed keys since then, and no longer knows which. */
  changes(namespace: string, since: number): Promise<ChangePage | undefined>;
}

interface ChangePage {
  /** `isRemoved` says that the key was deleted or had expired, and that its row is gone too. */
  readonly changes: readonly { readonly key: string; readonly sequence: number; readonly isRemoved: boolean }[];
  readonly upTo: number;
  readonly isComplete: boolean;
}
