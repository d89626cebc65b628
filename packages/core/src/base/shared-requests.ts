// The format in which several requests travel in one `POST`, the *outer* request, and their responses stream back in any
// order. docs/internals/client.md has the rules, under "Shared requests".

/** The body is a JSON array of `InnerRequest`. */
export const SHARED_REQUESTS_MEDIA = 'application/vnd.meridian.requests+json';
/** The body is a sequence of frames: a `frameHead`, header lines as in HTTP, and the body. */
export const SHARED_RESPONSES_MEDIA = 'application/vnd.meridian.responses';

/** `target` is what follows `/kv/` or `/transaction` in the request's path and query. */
export type InnerRequest = readonly [
  method: string,
  target: string,
  headers: Readonly<Record<string, string>>,
  body?: string,
];

export const INNER_REQUESTS_MAX = 64;
export const OUTER_BODY_BYTES_MAX = 256 * 1024;

/** The status of a frame whose request has had no effect, and must be sent alone (RFC 9110, 15.5.20). */
export const SEND_ALONE = 421;

/**
 * A client appends this to `Accept`, and a node then lists `SHARING` in `Meridian-Batching`. The previous release's
 * nodes do not offer it unasked.
 */
export const ASKS_FOR_SHARING = ', application/json;shared=1';
export const SHARING = 'shared';

export interface FrameHead {
  /** The request's position in the outer request. */
  readonly index: number;
  readonly status: number;
  /** When the node sent the frame, counted from the arrival of the outer request. It exposes a proxy that buffers. */
  readonly elapsedMs: number;
  readonly headerBytes: number;
  readonly bodyBytes: number;
}

/** The first line of a frame: the numbers of `FrameHead`, in their order. */
export function formatFrameHead({ index, status, elapsedMs, headerBytes, bodyBytes }: FrameHead): string {
  return `${index} ${status} ${elapsedMs} ${headerBytes} ${bodyBytes}\n`;
}
