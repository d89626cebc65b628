/** The caller's position in a trace (W3C Trace Context). */
export interface TraceParent {
  readonly traceId: string;
  readonly spanId: string;
  readonly isSampled: boolean;
}

/** Attributes never contain keys, values, or error messages, which may quote them. */
export type SpanAttributes = Readonly<Record<string, string | number | string[] | undefined>>;

/** A tracing span. Its times are by the monotonic clock. */
export interface Span {
  readonly name: string;
  readonly startMs: number;
  readonly endMs: number;
  readonly attributes?: SpanAttributes;
}

export interface TracedRequest extends Span {
  readonly parent: TraceParent;
  /** The `tracestate` header, not validated. */
  readonly state: string | undefined;
  readonly hasFailed: boolean;
  /** Child spans for the periods in which the request waited. */
  readonly waits: readonly Span[];
}

/** Receives the spans of finished requests. It never blocks or throws, and drops spans that it cannot export. */
export interface SpanSink {
  add(request: TracedRequest): void;
}
