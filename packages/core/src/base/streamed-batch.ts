// The format of a *streamed batch*: separate calls that the TypeScript client sends in one request, and whose results
// return as soon as each is ready. Each call has its own session token and conditions, and needs its own permissions.

/** Listed in the response header `Meridian-Batching` by a node that accepts streamed batches. */
export const STREAMING = 'stream';

/** The response is a JSON text sequence (RFC 7464). No JSON text contains its separator, whatever its white space. */
export const RESULTS_MEDIA = 'application/json-seq';
export const RECORD_SEPARATOR = '\x1e';
/** Begins the last member of a record, so that the body's exact text can be cut out. */
export const BODY_MEMBER = ',"body":';

/** The most calls of a batch that may wait for other nodes at once. With 16, a strong put took a third more CPU time. */
export const DISTANT_CALLS_MAX = 32;

/** The member `call` of an operation or transaction. It has what the call would send in headers if it went alone. */
export interface CallFields {
  /** An index into the batch's `sessions`. Default: 0. */
  readonly session?: number | undefined;
  /** The call's write id is that of the batch, with this lane, and with its position added to the sequence. */
  readonly lane?: number | undefined;
  readonly context?: string | undefined;
  readonly overlap?: string | undefined;
  readonly ifMatch?: string | undefined;
  readonly ifNoneMatch?: string | undefined;
  readonly idempotencyKey?: string | undefined;
  /** Makes a `put` a create. */
  readonly create?: boolean | undefined;
  /** Makes a `get` return the winning value's `contentType`, and its bytes as `base64`. */
  readonly raw?: boolean | undefined;
}

/** One record of the response: what the call would have got in the status line, headers and body if it had gone alone. */
export interface ResultRecord {
  /** The call's position in the batch. */
  readonly at: number;
  readonly status: number;
  /** Set if the key's replicas have decided the call. It is `true` if the body has the context. */
  readonly context?: string | true;
  readonly etag?: string;
  /** Set if another region served the call. */
  readonly region?: string;
  /** Set if the read was optimistic. */
  readonly guess?: true;
  /** Set on some reads of an eventual namespace: its setting `conflict`. */
  readonly conflict?: string;
  readonly receipt?: object;
  /** Covers this result, and those of the same session that the node sent at the same time. */
  readonly session?: string;
  /** Holds for this and all later results with a `context`. */
  readonly ticket?: string;
  /** The time since the batch began, on the first of the results that the node sent at the same time. */
  readonly ms?: number;
  readonly body: unknown;
}
