import type { LiveKey, ReturnedValue } from '../contract/live-key.ts';

/** The read-only calls needed to compare a cluster with a backup. `cli/backup/running-cluster.ts` implements them over HTTP. */
export interface RunningCluster {
  nowMs(): number;
  namespaceNames(): Promise<readonly string[]>;
  /** `undefined` if there is no such namespace. A namespace that is recreated or restored from a backup has a different id. */
  namespaceId(name: string): Promise<string | undefined>;
  /** Lists the keys in order, at level `quorum`. */
  list(namespace: string): AsyncIterable<LiveKey>;
  /** `undefined` during a layout change. */
  layoutVersion(): Promise<number | undefined>;
  /** All stores by name. The value is `undefined` if none of the store's nodes responds. */
  stores(): Promise<ReadonlyMap<string, RunningStore | undefined>>;
  replicasOf(namespace: string, key: string): Promise<readonly string[]>;
}

export interface RunningStore {
  readonly id: string;
  /** Reads the keys at level `eventual`, so the store itself serves the keys that it holds. */
  read(namespace: string, keys: readonly string[]): Promise<readonly (readonly ReturnedValue[])[]>;
  /** A page of the store's change feed. `undefined` if the store has removed keys after `since`, and no longer knows which. */
  changes(namespace: string, since: number): Promise<ChangePage | undefined>;
}

interface ChangePage {
  /** `isRemoved` means that the key was deleted or had expired, and that its row has been removed too. */
  readonly changes: readonly { readonly key: string; readonly sequence: number; readonly isRemoved: boolean }[];
  /** The sequence number from which the next page continues. */
  readonly upTo: number;
  readonly isComplete: boolean;
}
