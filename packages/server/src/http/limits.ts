/** Limits of the HTTP server (docs/reference/limits.md). */
export interface HttpLimits {
  readonly valueBytesMax: number;
  /** For bodies with many values: batches and records. */
  readonly batchBytesMax: number;
  readonly connectionsMax: number;
  readonly connectionsPerAddressMax: number;
  /** From the first byte of a request, or the start of its connection, to the end of its headers. */
  readonly headersTimeoutMs: number;
  /** From the first byte of a request to the last of its body, unless that still arrives fast enough (`BODY_BYTES_PER_SECOND_MIN`). */
  readonly requestTimeoutMs: number;
  /** How long a connection stays open between two requests. */
  readonly idleTimeoutMs: number;
  /** How long a client may receive nothing of an answer. Some clients stop reading. */
  readonly stallTimeoutMs: number;
  /** How long a stopping node keeps idle connections after it refuses new ones. A request may already be on its way. */
  readonly lingerMs: number;
  /** How long an answer may take to begin after the client has closed its side of the connection. It may have given up. */
  readonly leftTimeoutMs: number;
  /** For how long this process must have been paused before a write is dropped whose client has closed its side. */
  readonly pauseMsMin: number;
  /** How long an operation may take if the request does not say. */
  readonly operationTimeoutMs: number;
  /** How long after the start of a batch its operations may begin. */
  readonly batchTimeoutMs: number;
  /** Large answers that clients have not received yet, over all connections. */
  readonly unsentBytesMax: number;
  /** Bodies of requests that are not answered yet, as they are once unpacked, over all connections. */
  readonly arrivingBytesMax: number;
  /** If requests wait longer than this for the event loop, some are refused. With 0, none are. */
  readonly queueMsMax: number;
  /** Requests that take longer are logged. */
  readonly slowMs: number;
}

export const HTTP_LIMITS: HttpLimits = {
  valueBytesMax: 8 * 1024 * 1024,
  batchBytesMax: 32 * 1024 * 1024,
  connectionsMax: 4096,
  connectionsPerAddressMax: 2048,
  headersTimeoutMs: 10_000,
  requestTimeoutMs: 30_000,
  // Longer than load balancers keep idle connections: Envoy an hour, Google Cloud ten minutes, AWS and nginx one. If this server
  // closed a connection first, a request that is just being sent on it would get no answer.
  idleTimeoutMs: 3_620_000,
  stallTimeoutMs: 60_000,
  lingerMs: 150,
  leftTimeoutMs: 2_000,
  pauseMsMin: 250,
  operationTimeoutMs: 5_000,
  batchTimeoutMs: 30_000,
  // 64 values of the largest size.
  unsentBytesMax: 512 * 1024 * 1024,
  arrivingBytesMax: 256 * 1024 * 1024,
  // WeChat refuses requests from the same time on (Zhou et al., "Overload Control for Scaling WeChat Microservices", 2018). Small
  // requests on 256 busy connections wait less on a machine without other work.
  queueMsMax: 20,
  slowMs: 1_000,
};

/** A large value over a slow link takes longer than any fixed time, so it may go on while so much of it arrives. Mobile links give more. */
export const BODY_BYTES_PER_SECOND_MIN = 8 * 1024;
export const HEADER_BYTES_MAX = 16 * 1024;
export const CONTENT_TYPE_LENGTH_MAX = 200;
export const OPERATION_TIMEOUT_MS_MAX = 30_000;
/** The longest that a read may wait for a change. */
export const WAIT_MS_MAX = 600_000;
/** How often a watcher is told of progress. Proxies close connections that are silent for a minute. */
export const PROGRESS_MS = { min: 1_000, usual: 5_000, max: 600_000 } as const;
export const LIST_LIMIT_DEFAULT = 100;
export const LIST_LIMIT_MAX = 1000;
export const BATCH_OPERATIONS_MAX = 1000;
export const RECORDS_MAX = 1000;
/** A record is checked and merged in one piece. This is enough for 100 siblings whose sessions have seen 500 stores each. */
export const RECORD_PARTS_MAX = 50_000;
/** All concurrent values of a key come in one request, as base64, and a megabyte of other keys with them. */
export const RESTORE_BYTES_MAX = 132 * 1024 * 1024;

/** Space in an envelope for everything but the value. */
const ENVELOPE_BYTES = 64 * 1024;

/** In an envelope, text is a JSON string, where quotes and line breaks take two bytes each. Base64 takes less. */
export function envelopeBytesMax(valueBytesMax: number): number {
  return valueBytesMax * 2 + ENVELOPE_BYTES;
}

/** How many pipelined requests of a connection may wait before the server stops reading from it. */
export const PIPELINED_MAX = 64;
/** How many of them may already read from the store. Each value may have the largest size. */
export const READ_AHEAD_MAX = 8;

const BATCH_RESPONSE_BYTES = 4 * 1024 * 1024;

/** Space for values in the answer to a batch: enough for many small ones, or for one of the largest size as base64. */
export function batchResponseBytesMax(valueBytesMax: number): number {
  return Math.max(BATCH_RESPONSE_BYTES, Math.ceil(valueBytesMax / 3) * 4 + ENVELOPE_BYTES);
}
