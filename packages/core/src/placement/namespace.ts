import type { NamespaceId } from '../ids.ts';
import type { Placement } from './layout.ts';

/**
 * What reads return after concurrent writes: all values, or only the last writer's, while the ledger keeps the others.
 */
export type ConflictRule = 'siblings' | 'lww';
export type NamespaceMode = 'eventual' | 'strong';

/** Where the keys of a namespace are. */
export interface Placed {
  readonly placement: Placement;
  /** The placement before, while the cluster takes the keys from it to the new one. */
  readonly movingFrom?: Placement | undefined;
}

export interface Namespace extends Placed {
  /** Unique from creation to drop: a new namespace with the same name shares no data with the dropped one. */
  readonly id: NamespaceId;
  readonly name: string;
  readonly mode: NamespaceMode;
  readonly conflict: ConflictRule;
  /** The lifetime of values written without a `ttl`. `null` means that they never expire. */
  readonly defaultTtlSeconds: number | null;
  readonly ledgerKeepSeconds: number;
  /** How many bytes its keys and values may take, each counted once and not for every replica. `undefined`: any number. */
  readonly quotaBytes?: number | undefined;
  /** The regions whose replicas answer strong reads alone, with leases. `undefined`: none. */
  readonly localReads?: LocalReads | undefined;
}

export type LocalReads = 'all' | readonly string[];

export function readsLocallyIn({ localReads }: Namespace, region: string): boolean {
  return localReads === 'all' || (localReads?.includes(region) ?? false);
}

export const DEFAULT_NAMESPACE = 'default';
export const LEDGER_KEEP_SECONDS_DEFAULT = 7 * 24 * 3600;

/** All placements by which stores may hold keys of these namespaces. A namespace that moves has two. */
export function placementsOf(namespaces: readonly Placed[]): readonly Placement[] {
  return namespaces.flatMap(({ placement, movingFrom }) => (movingFrom ? [placement, movingFrom] : [placement]));
}
