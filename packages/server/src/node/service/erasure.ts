// The service interface for erasure, which physically removes the data of deleted and expired keys from a node's store.

import type { StoreName } from '@meridian/core/base/ids';
import { type Guard, type PermissionRules, requiresOnCluster } from './permissions.ts';
import type { Caller } from './request.ts';

/**
 * An erasure has two steps:
 * 1. `remove` waits until the rows of deleted and expired keys are gone from this node's store. Once every node has
 *    done that, every node has received all deletes.
 * 2. `erase` does the same removal, clears the old values of overwritten fields that records still contain, and then
 *    rewrites the store's files.
 */
export type ErasureStep = 'remove' | 'erase';

/** The data that an erasure could not remove from the store. */
export interface UnerasedData {
  /** How many keys may hold values that no read returns, such as ledger values. */
  readonly keyCount: number;
  /** The first few of these keys. */
  readonly keys: readonly { readonly namespace: string; readonly key: string }[];
  /** The namespaces of which an unfinished restore holds a copy. */
  readonly restores: readonly string[];
}

export interface ErasureStatus {
  /** `none` until an erasure is requested, and again after a restart. */
  readonly phase: 'none' | 'removing' | 'rewriting' | 'ended';
  /** How many deleted and expired keys the store still holds. */
  readonly keysLeft: number;
  /** The stores that the removal is waiting for. */
  readonly waitingFor: readonly StoreName[];
  /** `false` for an external database, which keeps removed rows in files that no node can rewrite. */
  readonly hasOwnFiles: boolean;
  /** Until when strong namespaces keep the results of requests with idempotency keys. These results can contain deleted values. */
  readonly answersUntilMs: number | null;
  /** Set once the `erase` step has scanned all rows. */
  readonly unerased?: UnerasedData | undefined;
  /** Why the erasure failed. */
  readonly problem: string | null;
}

/** Physically removes the data of deleted and expired keys at one node. */
export interface ErasureService {
  /** Resolves immediately. The erasure continues in the background. */
  begin(step: ErasureStep, caller: Caller): Promise<ErasureStatus>;
  status(caller: Caller): ErasureStatus;
}

export const ERASURE_PERMISSIONS: PermissionRules<ErasureService> = {
  begin: requiresOnCluster('admin', { auditAction: 'erase deleted keys' }),
  status: { ...requiresOnCluster('monitor'), filterResult: withPermittedNames },
};

function withPermittedNames(guard: Guard, status: ErasureStatus): ErasureStatus {
  const { unerased } = status;
  if (!unerased) return status;
  const keys = unerased.keys.filter(({ namespace, key }) => guard.mayRead(namespace, key));
  const restores = unerased.restores.filter((name) => guard.maySeeNamespace({ name }));
  return { ...status, unerased: { ...unerased, keys, restores } };
}
