import type { WriteConditions } from './conditions.ts';
import type { ClientCertificate } from './fetch-over-tls.ts';
import type { Schema } from './standard-schema.ts';
import type { Token } from './token.ts';
import type { Level, Receipt } from './types.ts';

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
   * The default for requests that set none. Without it, the namespace decides: `strong` in mode strong, else
   * `eventual`.
   */
  readonly consistency?: Level | undefined;
  /** How long the server may work on a request, at most 30 s. The client waits a little longer. */
  readonly timeoutMs?: number | undefined;
  /**
   * How many requests may be in flight to each node. Others wait in order, within their timeouts. Watches and the requests that keep a lock
   * do not count, and reads may exceed a bound above 1 by a sixteenth rather than wait for writes. By default 512, or 300 with several
   * endpoints (fewer in Bun).
   */
  readonly maxInFlight?: number | undefined;
  /**
   * Sends concurrent calls of `get`, `put`, `delete` and `increment` in eventual namespaces as batches, with the same results. By default
   * it does so in Node, unless `fetch` or its dispatcher is replaced. `true` batches through any `fetch`, and `false` never.
   */
  readonly autoBatch?: boolean | undefined;
  /**
   * While no node can be reached, or all say that they did nothing, a call keeps trying until its timeout. That bridges the restart of
   * the only endpoint. By default the call fails at once.
   */
  readonly retryUnsent?: boolean | undefined;
  /**
   * `true` (the default) sends the session token of earlier answers with each request. A string starts with that token.
   * `false` sends none. If the cluster refuses the token, a new session begins, and a call at the level `session` fails once to say so.
   */
  readonly session?: boolean | string | undefined;
  /**
   * Asks for a receipt with every answer about keys. A function is called with each receipt, also if the key was not
   * found.
   */
  readonly receipt?: boolean | ((receipt: Receipt) => void) | undefined;
  /**
   * Parses JSON answers. By default, integers beyond 2^53 are rounded, but get their digits back when they are written.
   * `parseExact` keeps the exact text of all numbers.
   */
  readonly parse?: ((text: string) => unknown) | undefined;
  /** The default for the option `whole` of `update`. */
  readonly whole?: boolean | undefined;
  /** Gets all requests. Without it, a global `fetch` that a framework or a mock has replaced does. */
  readonly fetch?: typeof fetch | undefined;
  /**
   * Root certificates in the PEM format. The nodes' certificates must come from one of them, instead of those that the platform
   * trusts. Not for browsers, which only trust their own.
   */
  readonly ca?: string | readonly string[] | undefined;
  /**
   * A certificate and its key in the PEM format, for nodes that let clients log in with one. If there is a `token`, that one counts.
   * Not for browsers, which ask their user.
   */
  readonly clientCertificate?: ClientCertificate | undefined;
}

/** Options for a client of several nodes. It uses the one that answers fastest, and others if that one fails. */
export interface ClusterOptions extends Omit<ClientOptions, 'endpoint'> {
  /** The URLs of the nodes, in any regions. */
  readonly endpoints: readonly string[];
  /** The URL of one more node. */
  readonly endpoint?: string | undefined;
}

export interface RequestOptions {
  /** Replaces the namespace of the client for this call. */
  readonly namespace?: string | undefined;
  readonly consistency?: Level | undefined;
  readonly timeoutMs?: number | undefined;
  /** Aborts the call, which then fails with the signal's reason. The server may still apply a write that was sent. */
  readonly signal?: AbortSignal | undefined;
}

export interface ReadOptions extends RequestOptions {
  /**
   * The read sees all writes that were acknowledged longer ago than this, in any region. Within that bound it is answered nearby, also in a
   * namespace of mode strong. In other namespaces it fails with TOO_STALE if no replica is known to be that fresh.
   */
  readonly maxStalenessMs?: number | undefined;
}

export interface WithSchema<Value = unknown> {
  /**
   * Checks the value, and fails the call with SCHEMA_MISMATCH if it does not fit. A read returns what the schema makes of the value. A write
   * stores the value as it was given.
   */
  readonly schema?: Schema<Value> | undefined;
}

export interface WriteOptions extends RequestOptions, WriteConditions {
  /** `null`: the value never expires, even if the namespace has a default. */
  readonly ttlSeconds?: number | null | undefined;
  /** Another name of `ttlSeconds`, as in the HTTP API. */
  readonly ttl?: number | null | undefined;
  /** When the value expires; `null`: never. Ignored if `ttlSeconds` is set. */
  readonly expiresAt?: string | null | undefined;
  /**
   * The `context` of your last read or write. This write replaces only the versions that it covers, and keeps others beside the
   * new value. In a namespace of mode strong, the write fails with CONDITION_FAILED if there are others. An empty
   * context means that no value was read.
   */
  readonly context?: string | undefined;
  /**
   * With `refuse`, the write fails with CONDITION_FAILED if its region has put or deleted the key since the read that gave `context`.
   * `refuse-region` also counts the merges of its region, and `refuse-all` any write that has reached its node. By default an eventual
   * namespace keeps both values.
   */
  readonly overlap?: 'keep' | 'refuse' | 'refuse-region' | 'refuse-all' | undefined;
}

/**
 * The fields of an entry that `get` returned, beside the value. Pass an entry as the options of a write to replace its
 * `value`, and to keep its media type and expiry. If the entry has `siblings`, the other values stay.
 */
export interface PutOptions extends WriteOptions, WithSchema {
  /** The media type of a value that is text, or base64 with `encoding`. Without it, the value is JSON. */
  readonly contentType?: string | undefined;
  readonly encoding?: 'base64' | undefined;
  /** That of one of the `siblings`: the write replaces only this value. */
  readonly valueContext?: string | undefined;
  readonly siblings?: readonly { readonly valueContext?: string | undefined }[] | undefined;
}

export interface DeleteOptions extends WriteOptions {
  /** That of one of the `siblings`: only this value is deleted. */
  readonly valueContext?: string | undefined;
}

/** A change in place needs no `context`: it never replaces what others have written. */
export type EditOptions = RequestOptions & Omit<WriteConditions, 'ifNoneMatch'>;

export interface MergeOptions extends EditOptions, Pick<WriteOptions, 'ttl' | 'ttlSeconds'> {
  /** Creates the key if it has no value. Such a merge also outlives a concurrent delete, so leave it out where a delete must hold. */
  readonly create?: boolean | undefined;
}

export interface FieldIncrementOptions extends EditOptions, Pick<WriteOptions, 'ttl' | 'ttlSeconds'> {
  /** Not needed: an increment always creates a key that has no value. */
  readonly create?: true | undefined;
}

export interface IncrementOptions extends FieldIncrementOptions {
  /** If the sum would be below this, nothing changes, and the call fails with CONDITION_FAILED. Only in namespaces of mode strong. */
  readonly min?: number | undefined;
  readonly max?: number | undefined;
}

export interface DeletePrefixOptions extends RequestOptions {
  /** Only counts the keys. */
  readonly dryRun?: boolean | undefined;
  /** Called now and then with the number of keys that are deleted so far. */
  readonly onProgress?: ((deleted: number) => void) | undefined;
}

export interface UpdateOptions<Value> extends RequestOptions, Pick<WriteOptions, 'ttl' | 'ttlSeconds'> {
  /**
   * Checks the old and the new value. Your function gets the value as it is stored, because a schema's output may lack fields that it does not
   * know, and would be transformed again by each update.
   */
  readonly schema?: Schema<unknown, Value> | undefined;
  /**
   * Writes the whole value instead of the changed fields, for fields that belong together. Two such updates in different regions never
   * mix: both values stay as siblings. Like a `put`, it outlives a concurrent delete. It makes no difference in a strong namespace.
   */
  readonly whole?: boolean | undefined;
  /** With `false`, a key without a value fails the call with KEY_NOT_FOUND, and your function is not called for it. */
  readonly create?: boolean | undefined;
  /** The media type of a new value that is text. Without it, the new value is JSON. An old value keeps its type. */
  readonly contentType?: string | undefined;
  /**
   * Makes one value of several concurrent ones, the winner first. With it, the value is always written whole. Without it,
   * your function gets only the winner.
   */
  readonly merge?: ((values: readonly Value[]) => Value | Promise<Value>) | undefined;
}

/** A key that is created has no version to match yet. */
export type CreateOptions = Omit<WriteOptions, 'ifMatch' | 'overlap'>;

export type CreateValueOptions = CreateOptions & Pick<PutOptions, 'contentType' | 'encoding' | 'schema'>;
