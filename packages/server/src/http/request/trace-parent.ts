import type { IncomingMessage } from 'node:http';
import type { TraceParent } from '../../ports/spans.ts';

/**
 * Version, trace id, parent id and flags (W3C Trace Context, 3.2). Commas are excluded because Node joins repeated
 * headers with a comma.
 */
const TRACE_PARENT = /^(?!ff)([0-9a-f]{2})-(?!0{32})([0-9a-f]{32})-(?!0{16})([0-9a-f]{16})-([0-9a-f]{2})(-[^,]*)?$/;
const SAMPLED = 1;

type WithHeaders = Pick<IncomingMessage, 'headers'>;

/** Parses the `traceparent` header. An invalid header is treated as absent, and never fails the request. */
export function parseTraceParent({ headers: { traceparent } }: WithHeaders): TraceParent | undefined {
  const match = typeof traceparent === 'string' && TRACE_PARENT.exec(traceparent);
  if (!match) return undefined;
  const [, version, traceId = '', spanId = '', flags = '', furtherFields] = match;
  // Only later versions may have further fields.
  if (version === '00' && furtherFields !== undefined) return undefined;
  return { traceId, spanId, isSampled: (Number.parseInt(flags, 16) & SAMPLED) !== 0 };
}

export function traceIdOf(request: WithHeaders): string | undefined {
  return parseTraceParent(request)?.traceId;
}
