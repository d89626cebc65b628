/** Limits of the HTTP server (docs/reference/limits.md). */
export interface HttpLimits {
  readonly valueBytesMax: number;
  /** For bodies with many values: batches and records. */
  readonly batchBytesMax: number;
  readonly connectionsMax: number;
  readonly connectionsPerAddressMax: number;
  /** From the first byte of a request, or the start of its connection, to the end of its headers. */
  readonly headersTimeoutMs: number;
  /**
   * From the first byte of a request to the last byte of its body, unless the body is still arriving
   * fast enough (`BODY_BYTES_PER_SECOND_MIN`).
   */
  readonly requestTimeoutMs: number;
  /** How long a connection stays open between two requests. */
  readonly idleTimeoutMs: number;
  /** How long a client may read nothing of a response before its connection is closed. */
  readonly stallTimeoutMs: number;
  /** How long a stopping node keeps idle connections open after it stops listening, for requests already in flight. */
  readonly lingerMs: number;
  /** The same after a drain, which is in no hurry. A busy client uses each of its connections within this time. */
  readonly drainLingerMs: number;
  /** How long a response may take to start after the client has closed its side, and so has probably given up. */
  readonly halfClosedTimeoutMs: number;
  /**
   * The shortest freeze of this process, such as a VM suspension, that counts as a pause. During a pause, a client may
   * give up, close its connection, and write a newer value at another node. Its waiting write is then dropped here.
   */
  readonly pauseMsMin: number;
  /** The timeout of an operation if the request specifies none. */
  readonly operationTimeoutMs: number;
  /** How long after the start of a batch its operations may still start. */
  readonly batchTimeoutMs: number;
  /** The total size of large responses that clients have not received yet, across all connections. */
  readonly unsentBytesMax: number;
  /** The total decompressed size of the bodies of requests that have no response yet, across all connections. */
  readonly requestBodiesBytesMax: number;
  /** If requests wait longer than this for the event loop, some are rejected. With 0, none are. */
  readonly queueMsMax: number;
  /** Requests that take longer are logged. */
  readonly slowRequestMs: number;
}

export const HTTP_LIMITS: HttpLimits = {
  valueBytesMax: 8 * 1024 * 1024,
  batchBytesMax: 32 * 1024 * 1024,
  connectionsMax: 4096,
  connectionsPerAddressMax: 2048,
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 30_000,
  // Longer than load balancers keep idle connections: Envoy one hour, Google Cloud ten minutes, AWS and nginx one minute. If
  // this server closed a connection first, a request that is just being sent on it would get no response.
  idleTimeoutMs: 3_620_000,
  stallTimeoutMs: 60_000,
  lingerMs: 150,
  drainLingerMs: 500,
  halfClosedTimeoutMs: 2_000,
  pauseMsMin: 250,
  operationTimeoutMs: 5_000,
  batchTimeoutMs: 30_000,
  // 64 values of the maximum size.
  unsentBytesMax: 512 * 1024 * 1024,
  requestBodiesBytesMax: 256 * 1024 * 1024,
  // WeChat sheds load at the same queueing delay (Zhou et al., "Overload Control for Scaling WeChat Microservices",
  // 2018). Small requests on 256 busy connections wait less than this on an otherwise idle machine.
  queueMsMax: 20,
  slowRequestMs: 1_000,
};

/**
 * A large value over a slow link can exceed any fixed timeout, so a request may continue while its
 * body arrives at this rate or faster. Even mobile links are faster.
 */
export const BODY_BYTES_PER_SECOND_MIN = 8 * 1024;
export const HEADER_BYTES_MAX = 16 * 1024;
export const OPERATION_TIMEOUT_MS_MAX = 30_000;
/** The longest that a read may wait for a change. */
export const WAIT_MS_MAX = 600_000;
/** How often a watcher is sent a progress event. Proxies close connections that are idle for a minute. */
export const WATCH_PROGRESS_MS = { min: 1_000, usual: 5_000, max: 600_000 } as const;
export const LIST_LIMIT_DEFAULT = 100;
export const LIST_LIMIT_MAX = 1000;
export const BATCH_OPERATIONS_MAX = 1000;
/** The maximum number of records in one request to `/replicate` or `/admin/restore`. */
export const RECORDS_MAX = 1000;
/**
 * The maximum number of JSON fields and items in a record. It is limited because a record is validated and merged
 * without yielding to the event loop. This is enough for 100 siblings, each with a vector of 500 stores.
 */
export const RECORD_PARTS_MAX = 50_000;
/** A restore sends all siblings of a key in one request, as base64, together with a megabyte of other keys. */
export const RESTORE_BYTES_MAX = 132 * 1024 * 1024;

/** Space for everything but the value in an envelope, the JSON object that wraps a value and its options. */
const ENVELOPE_BYTES = 64 * 1024;

/** In an envelope, text is a JSON string, where quotes and line breaks take two bytes each. Base64 takes less. */
export function envelopeBytesMax(valueBytesMax: number): number {
  return valueBytesMax * 2 + ENVELOPE_BYTES;
}

/** How many pipelined requests of a connection may wait before the server stops reading from it. */
export const PIPELINED_MAX = 64;
/** How many of the waiting pipelined reads may start early. It is low because each may load a value of maximum size. */
export const READ_AHEAD_MAX = 8;

const BATCH_RESPONSE_BYTES = 4 * 1024 * 1024;

/** Space for values in a batch response: enough for many small values, or for one value of the maximum size as base64. */
export function batchResponseBytesMax(valueBytesMax: number): number {
  return Math.max(BATCH_RESPONSE_BYTES, Math.ceil(valueBytesMax / 3) * 4 + ENVELOPE_BYTES);
}
