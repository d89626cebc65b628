// The service interface for transactions in strong namespaces, and the permissions that they require.

import { type Figures, MeridianError } from '@meridian/core/base/errors';
import { type KeyOperation, type KeyOperationResult, requiredVerbs } from './key-values.ts';
import { type PermissionRules, withReadOnlyKeys } from './permissions.ts';
import type { RequestOptions } from './request.ts';

export interface TransactionService {
  /**
   * Runs operations on several keys of a strong namespace, in order and atomically. All transactions and single
   * requests of the namespace are strictly serializable. Of the write conditions in `options.conditions`, only the
   * *idempotency key* is used: an id that the client chooses, so that a retried transaction is applied only once.
   * @throws TransactionFailed, CONDITION_NEEDS_STRONG_NAMESPACE, IDEMPOTENCY_KEY_REUSED, OUTCOME_UNKNOWN
   */
  run(namespace: string, transaction: RequestedTransaction, options: RequestOptions): Promise<TransactionResult>;
}

export interface RequestedTransaction {
  readonly operations: readonly KeyOperation[];
  /**
   * A hint that this transaction is the read of a read-modify-write: a second transaction with the same idempotency key
   * will write these keys. The hint only makes the second transaction faster.
   */
  readonly forUpdate?: boolean | undefined;
}

export interface TransactionResult {
  readonly results: readonly KeyOperationResult[];
  /** Whether the transaction had already been applied, under the same idempotency key. */
  readonly isRepeat: boolean;
  /** Whether the keys are reserved: other transactions on them wait briefly for the next transaction with the same idempotency key. */
  readonly hasReservation: boolean;
  /** Whether the read was optimistic, so that its value may be stale. See `RequestOptions.allowsOptimisticRead`. */
  readonly isOptimistic: boolean;
}

export interface FailedOperation {
  readonly index: number;
  readonly key: string;
  readonly reason: string;
}

/** Thrown if one operation of a transaction was rejected. Nothing was written. */
export class TransactionFailed extends MeridianError {
  readonly failed: FailedOperation;

  constructor(why: string, failed: FailedOperation, details?: Figures) {
    super('CONDITION_FAILED', `Operation ${failed.index} of the transaction has failed. ${why}`, details);
    this.failed = failed;
  }
}

export const TRANSACTION_PERMISSIONS: PermissionRules<TransactionService> = {
  run: {
    check: (guard, caller, namespace: string, { operations }: RequestedTransaction) => {
      guard.checkAnyPermissionIn(namespace, caller);
      for (const operation of operations)
        for (const verb of requiredVerbs(operation)) guard.check({ verb, namespace, key: operation.key }, caller);
    },
    // A read with `forUpdate` obtains Paxos promises for its commit, which can delay other writers. So the flag is
    // ignored for a client that has no permission to write or delete. Likewise, `withReadOnlyKeys` lists in the options
    // the keys that the client may not change, so that the request gets no lock or reservation on them.
    guardArguments: (guard, caller, namespace: string, transaction: RequestedTransaction) => {
      const permittedTransaction = guard.mayChangeIn(namespace) ? transaction : { ...transaction, forUpdate: false };
      const keys = transaction.operations.map(({ key }) => key);
      return [namespace, permittedTransaction, withReadOnlyKeys(guard, caller, namespace, keys)];
    },
  },
};
