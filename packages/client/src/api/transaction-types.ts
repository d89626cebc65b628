// The public types of transactions.

import type { IncrementOptions, MergeOptions, PutOptions, RequestOptions } from './options.ts';
import type { BatchOperation, BatchResult } from './types.ts';

/** If a condition does not hold, the whole transaction fails with CONDITION_FAILED. */
export interface OperationConditions {
  /** The `etag` that the value must have, with or without quotes, or `*` for any live value. */
  readonly ifMatch?: string;
  /** The key must have no live value. */
  readonly ifNoneMatch?: '*';
}

/** A batch operation, or a `check`, which only has a condition. */
export type TransactionOperation = OperationConditions &
  (BatchOperation | { readonly op: 'check'; readonly key: string; readonly context?: string });

/** A `get` or `delete` of a key without a value has the status 404, and does not fail the transaction. */
export interface TransactionResult extends BatchResult {
  /** The ETag, without quotes. Present only if the key has a value after the operation. */
  readonly etag?: string;
}

/** The result of `client.transact`. */
export interface Transacted {
  /** In the order of the operations. */
  readonly results: readonly TransactionResult[];
  /**
   * True if the transaction had already been applied under this idempotency key. The results are then the original ones. If the transaction
   * read more than 64 KiB, the values were not kept, and each `get` that found one has the status 410 instead.
   */
  readonly repeated: boolean;
}

/** Options of `client.transact`, which takes a list of operations. A transaction is always strong: no `consistency`. */
export interface TransactOptions extends Omit<RequestOptions, 'consistency'> {
  /**
   * Within a namespace, at most one transaction is applied under this key, which is remembered for an hour or more. By default, each call
   * that writes generates a new key.
   */
  readonly idempotencyKey?: string | undefined;
  /**
   * For a transaction that only reads: announces that a write transaction with the same `idempotencyKey` follows. If
   * the keys are contended, the node may make other transactions on them wait for it, for up to a second.
   */
  readonly forUpdate?: boolean | undefined;
}

/** Options of `client.transaction`, which takes a function. `timeoutMs` applies to each request, not to the whole. */
export interface TransactionOptions extends Omit<TransactOptions, 'forUpdate'> {
  /** Declares that the function only reads. The transaction then delays no writer, and reads locally in a namespace with `localReads`. */
  readonly readOnly?: boolean | undefined;
  /** How long the function is retried after a conflict, and a commit after a lost response. The default is 30 s. */
  readonly retryForMs?: number | undefined;
}

type Ttl = 'ttlSeconds' | 'ttl';
export interface TransactionPutOptions extends Pick<PutOptions, Ttl | 'expiresAt' | 'contentType' | 'encoding'> {
  /**
   * Keeps the expiry of the value that the transaction has read or put, also if that never expires. If the key has no
   * value, the namespace's default applies. It cannot be combined with `ttlSeconds` or `expiresAt`.
   */
  readonly keepTtl?: boolean | undefined;
}
export type TransactionIncrementOptions = Pick<IncrementOptions, Ttl | 'min' | 'max'>;
export type TransactionMergeOptions = Pick<MergeOptions, Ttl | 'create'>;

/**
 * The handle through which the function passed to `client.transaction` reads and writes. All reads come from one consistent snapshot.
 * Writes are buffered in the client until the function has returned, and need no `await`. Once the function has returned, every method
 * throws.
 */
export interface Transaction {
  /**
   * Returns the value, or `undefined` if the key has none. Bytes are returned as a `Uint8Array`. The result reflects earlier calls of `put`
   * and `delete` in this transaction.
   * @throws MeridianRequestError INVALID_PARAMETER after an `increment` or `merge` of the key, whose result only the commit computes
   */
  get<Value = unknown>(key: string): Promise<Value | undefined>;
  /** Like `get`, for several keys in one request. */
  getMany<Value = unknown>(keys: readonly string[]): Promise<(Value | undefined)[]>;
  /**
   * Replaces the value, its media type and its TTL, like `client.put`.
   * @throws MeridianRequestError INVALID_PARAMETER if the transaction has read a value that expires, and the options have
   * none of `keepTtl`, `ttlSeconds` and `expiresAt`
   */
  put<Value = unknown>(key: string, value: Value, options?: TransactionPutOptions): void;
  delete(key: string): void;
  /**
   * Adds `by`, which is 1 by default, to a number or to fields of an object. Concurrent changes to the key cause no retry, unless the
   * transaction also reads the key.
   */
  increment(key: string, by?: number | bigint | object, options?: TransactionIncrementOptions): void;
  /** Changes fields of an object. Without `create`, the transaction fails if the key has no value. */
  merge(key: string, fields: object, options?: TransactionMergeOptions): void;
}
