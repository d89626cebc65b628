// The option types of the client and its key operations.

import type { WriteConditions } from './conditions.ts';
import type { Schema } from './standard-schema.ts';
import type { ClientCertificate } from './tls-options.ts';
import type { Token } from './token.ts';
import type { Level, Overlap, Receipt } from './types.ts';

export interface ClientOptions {
  /** The URL of any node, such as `http://127.0.0.1:8001`. */
  readonly endpoint: string;
  readonly namespace?: string | undefined;
  /**
   * An API token or a JWT, for a cluster with access control. A function is called for each request, and can renew the
   * token. The token is sent to the endpoints only.
   */
  readonly token?: Token | undefined;
  /**
   * The default consistency level for requests that set none. Without it, the namespace decides:
   * `strong` in a strong namespace, otherwise `eventual`.
   */
  readonly consistency?: Level | undefined;
  /** How long the server may work on a request, at most 30 s. The client waits a little longer. */
  readonly timeoutMs?: number | undefined;
  /**
   * How many requests may be in flight to each node. Others queue in order, within their timeouts. Watches and
   * requests that maintain a lock are exempt. If the limit is above 1, reads may exceed it by a sixteenth rather
   * than wait for writes. Defaults to 512, or 300 with several endpoints (fewer in Bun).
   */
  readonly maxInFlight?: number | undefined;
  /**
   * `false` sends each call alone. By default, concurrent calls in Node.js are sent in batches, with the same results,
   * unless `fetch` is passed or replaced.
   */
  readonly autoBatch?: boolean | undefined;
  /**
   * Retries a call until its timeout while no node is reachable, or all nodes report that they did nothing.
   * This rides out a restart of the only endpoint. By default the call fails immediately.
   */
  readonly retryUnsent?: boolean | undefined;
  /**
   * A token continues that session, and `true` begins one. Both make `session` the default consistency level. Without
   * this option, the client keeps a session for the calls that ask for that level. With `false`, it keeps none.
   * If the cluster rejects the token, one call at that level fails with INVALID_SESSION, and a new session begins.
   */
  readonly session?: boolean | string | undefined;
  /**
   * Requests a receipt with every response to a key operation: a report of which node and replicas served it, and how
   * long that took. A function is called with each receipt, even if the key was not found.
   */
  readonly receipt?: boolean | ((receipt: Receipt) => void) | undefined;
  /**
   * Parses JSON responses. By default, an integer that a `number` would round becomes a `bigint`.
   * `parseExact` keeps the exact text of all numbers.
   */
  readonly parse?: ((text: string) => unknown) | undefined;
  /** The default for this option of `update`. */
  readonly merge?: 'fields' | ((values: readonly never[]) => unknown) | undefined;
  /** The default for this option of `update`. */
  readonly whole?: boolean | undefined;
  /**
   * The `fetch` for all requests. Pass the global one to use Node's proxy settings or undici's global dispatcher. By
   * default, a client in Node opens its own connections, unless a framework or a mock has replaced the global `fetch`.
   */
  readonly fetch?: typeof fetch | undefined;
  /**
   * CA certificates in PEM format. The nodes' certificates must be issued by one of them, instead of by a CA
   * that the platform trusts. Not available in browsers, which trust only their own CAs.
   */
  readonly ca?: string | readonly string[] | undefined;
  /**
   * A client certificate and its key in PEM format, for nodes that accept certificate authentication. A
   * `token` takes precedence. Not available in browsers, which prompt their user.
   */
  readonly clientCertificate?: ClientCertificate | undefined;
}

/** Options for a client of several nodes. It uses the node that responds fastest, and fails over to the others. */
export interface ClusterOptions extends Omit<ClientOptions, 'endpoint'> {
  /** The URLs of the nodes, in any regions. */
  readonly endpoints: readonly string[];
  /** The URL of one more node. */
  readonly endpoint?: string | undefined;
}

export interface RequestOptions {
  /** Overrides the client's namespace for this call. */
  readonly namespace?: string | undefined;
  readonly consistency?: Level | undefined;
  readonly timeoutMs?: number | undefined;
  /** Aborts the call, which then fails with the signal's reason. The server may still apply a write that was sent. */
  readonly signal?: AbortSignal | undefined;
}

export interface ReadOptions extends RequestOptions {
  /**
   * The read sees all writes that were acknowledged longer ago than this, in any region. Within that bound it is served by a
   * nearby replica, even in a strong namespace. In other namespaces it fails with TOO_STALE if no replica is known to be that
   * fresh.
   */
  readonly maxStalenessMs?: number | undefined;
}

export interface WithSchema<Value = unknown> {
  /**
   * Validates the value, and fails the call with SCHEMA_MISMATCH if it does not match. A read returns
   * the schema's output. A write stores the value as it was given.
   */
  readonly schema?: Schema<Value> | undefined;
}

export interface WriteOptions extends RequestOptions, WriteConditions {
  /** `null`: the value never expires, even if the namespace has a default. */
  readonly ttlSeconds?: number | null | undefined;
  /** An alias of `ttlSeconds`, as in the HTTP API. */
  readonly ttl?: number | null | undefined;
  /** When the value expires; `null`: never. Ignored if `ttlSeconds` is set. */
  readonly expiresAt?: string | null | undefined;
  /**
   * The `context` of your last read or write. The write fails with CONDITION_FAILED if the key was written since: in a
   * strong namespace by anybody, and otherwise as `overlap` says. It replaces only the versions that the context covers, so
   * those of other regions become siblings. An empty context means that no value was read.
   * If the value that was read expires, a put needs `expiresAt` or `ttlSeconds` too, unless the namespace has a default TTL.
   */
  readonly context?: string | undefined;
  /**
   * What happens if the key was written since the read that returned `context`. All values but `keep` need a `context`.
   * - `refuse` (default): the write fails with CONDITION_FAILED if the region of this write has put or deleted the key or merged
   *   fields into it, or if the key has expired and been recreated. A put also fails if that region has changed the TTL.
   *   That region's increments are added to the numbers that a put writes. If that is impossible, as in a delete, the write fails.
   * - `refuse-region`: the same, for a put or a delete.
   * - `refuse-all`: it fails after any write, from any region, that has reached the node.
   * - `keep`: an eventual namespace keeps both values. A put still fails if the value that was read has been deleted.
   */
  readonly overlap?: Overlap | undefined;
}

/**
 * The result of `read` can be passed as these options, as in `put(key, newValue, found)`. The write then replaces the
 * entry's `value`, and keeps its media type and expiry. If the entry has `siblings` (concurrent values), only the first
 * is replaced, which is that `value`. An entry from `get` is rejected: for a missing key, `get` returns `undefined`,
 * and the write then has no condition.
 */
export interface PutOptions extends WriteOptions, WithSchema {
  /** The media type of a value that is text, or base64 with `encoding`. Without it, the value is JSON. */
  readonly contentType?: string | undefined;
  readonly encoding?: 'base64' | undefined;
  /** The `valueContext` of one of the `siblings`: the write replaces only that value. */
  readonly valueContext?: string | undefined;
  /** The `siblings` of an entry that was read: the write replaces only the first. */
  readonly siblings?: readonly { readonly valueContext?: string | undefined }[] | undefined;
}

export interface DeleteOptions extends Omit<WriteOptions, 'ttlSeconds' | 'ttl' | 'expiresAt'> {
  /** The `valueContext` of one of the `siblings`: only that value is deleted. */
  readonly valueContext?: string | undefined;
}

/** Options of a partial update, which applies to the current value. Only a merge takes a `context`. */
export type EditOptions = RequestOptions & Omit<WriteConditions, 'ifNoneMatch'>;

export interface MergeOptions extends EditOptions, Pick<WriteOptions, 'ttl' | 'ttlSeconds'> {
  /** The `context` of your read. The merge fails with CONDITION_FAILED if the key was written since. */
  readonly context?: string | undefined;
  /** Creates the key if it has no value. Such a merge also survives a concurrent delete, so omit this where a delete must win. */
  readonly create?: boolean | undefined;
}

export interface FieldIncrementOptions extends EditOptions, Pick<WriteOptions, 'ttl' | 'ttlSeconds'> {
  /** Not needed: an increment always creates a key that has no value. */
  readonly create?: true | undefined;
}

export interface IncrementOptions extends FieldIncrementOptions {
  /** If the result would be below this, nothing changes, and the call fails with CONDITION_FAILED. Only in strong namespaces. */
  readonly min?: number | undefined;
  /** Like `min`, for a result that would be above this. */
  readonly max?: number | undefined;
}

export interface DeletePrefixOptions extends ReadOptions {
  /** Only counts the keys. */
  readonly dryRun?: boolean | undefined;
  /** Called periodically with the number of keys deleted so far. */
  readonly onProgress?: ((deleted: number) => void) | undefined;
  /**
   * Called at the end, with the reason, if keys may have been missed because the node lags or replicas have lost rows.
   * The default logs a warning. To fail instead of deleting at a lagging node, set `maxStalenessMs`.
   */
  readonly onIncomplete?: ((reason: string) => void) | undefined;
}

export interface UpdateOptions<Value> extends RequestOptions, Pick<WriteOptions, 'ttl' | 'ttlSeconds'> {
  /**
   * Validates the old and the new value. Your function receives the value as stored, because a schema's output
   * may lack fields unknown to the schema, and would be transformed again by each update.
   */
  readonly schema?: Schema<unknown, Value> | undefined;
  /**
   * In an eventual namespace, this or `merge` must say what happens if two regions update the key at once. With `true`,
   * both values are kept as siblings, and the next update fails with UNRESOLVED_CONFLICT, even if they are equal.
   */
  readonly whole?: boolean | undefined;
  /**
   * With `false`, a key without a value fails the call with KEY_NOT_FOUND, and your function is not called for it. In an
   * eventual namespace, that needs `merge: 'fields'`. There, a value that is deleted during the call fails it in the same
   * way, unless this is `true`.
   */
  readonly create?: boolean | undefined;
  /** The media type of a new value that is text. Without it, the new value is JSON. An existing value keeps its type. */
  readonly contentType?: string | undefined;
  /**
   * What happens in an eventual namespace if two regions update the key at once.
   * - `'fields'`: only the changed fields of an object are written, so changes of different fields are all kept. A change
   *   of a field that is in conflict fails with UNRESOLVED_CONFLICT.
   * - A function: the whole value is written, and the next update passes the concurrent values (siblings) to this
   *   function, which combines them. The first is the winner, which `get` returns as `value`. Last writer wins keeps no
   *   siblings, and rejects a function.
   */
  readonly merge?: 'fields' | ((values: readonly Value[]) => Value | Promise<Value>) | undefined;
}

/** A key that is being created has no version to match yet. */
export type CreateOptions = Omit<WriteOptions, 'ifMatch' | 'overlap'>;

export type CreateValueOptions = CreateOptions & Pick<PutOptions, 'contentType' | 'encoding' | 'schema'>;
