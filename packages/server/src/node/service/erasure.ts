import type { StoreName } from '@meridian/core/base/ids';
import { type Guard, onCluster, type PermissionRules } from './permissions.ts';
import type { Caller } from './request.ts';

/**
 * `remove` waits until the rows of deleted and expired keys are gone from this node's store. Once every node has done that, all of them
 * have got all deletes. `erase` removes in the same way, blanks replaced fields, and then rewrites the store's files.
 */
export type ErasureStep = 'remove' | 'erase';

/** What an erasure has had to leave in the store. */
export interface Unerased {
  /** How many keys may have values that no read returns, such as those of a ledger. */
  readonly keyCount: number;
  /** The first of them. */
  readonly keys: readonly { readonly namespace: string; readonly key: string }[];
  /** The namespaces of which an unfinished restore has a copy. */
  readonly restores: readonly string[];
}

export interface ErasureStatus {
  /** `none` until one is asked for, also after a restart. */
  readonly phase: 'none' | 'removing' | 'rewriting' | 'ended';
  /** The deleted and expired keys that the store still has. */
  readonly keysLeft: number;
  /** The stores for which removal waits. */
  readonly waitingFor: readonly StoreName[];
  /** `false` for a database, which keeps removed rows in files that no node can rewrite. */
  readonly hasOwnFiles: boolean;
  /** Until when strong namespaces keep answers to requests with idempotency keys, which can have deleted values. */
  readonly answersUntilMs: number | null;
  /** Set once the step `erase` has looked at all rows. */
  readonly unerased?: Unerased | undefined;
  /** Why it has failed. */
  readonly problem: string | null;
}

/** Drops the bytes of deleted and expired keys at one node. */
export interface ErasureService {
  /** Resolves at once. The work goes on in the background. */
  begin(step: ErasureStep, caller: Caller): Promise<ErasureStatus>;
  status(caller: Caller): ErasureStatus;
}

export const ERASURE_PERMISSIONS: PermissionRules<ErasureService> = {
  begin: onCluster('admin', { act: 'erase deleted keys' }),
  status: { ...onCluster('monitor'), show: withPermittedNames },
};

function withPermittedNames(guard: Guard, status: ErasureStatus): ErasureStatus {
  const { unerased } = status;
  if (!unerased) return status;
  const keys = unerased.keys.filter(({ namespace, key }) => guard.mayRead(namespace, key));
  const restores = unerased.restores.filter((name) => guard.sees({ name }));
  return { ...status, unerased: { ...unerased, keys, restores } };
}
