/** The caller's place in a trace (W3C Trace Context). */
export interface TraceParent {
  readonly traceId: string;
  readonly spanId: string;
  readonly isSampled: boolean;
}

/** Never keys, values or the sentences of errors, which may quote them. */
export type SpanAttributes = Readonly<Record<string, string | number | string[] | undefined>>;

/** Its times are those of the monotonic clock. */
export interface Span {
  readonly name: string;
  readonly startMs: number;
  readonly endMs: number;
  readonly attributes?: SpanAttributes;
}

export interface TracedRequest extends Span {
  readonly parent: TraceParent;
  /** The header `tracestate`, unchecked. */
  readonly state: string | undefined;
  readonly hasFailed: boolean;
  readonly waits: readonly Span[];
}

/** Takes the spans of requests that have ended. It never waits or throws, and drops what it cannot pass on. */
export interface SpanSink {
  add(request: TracedRequest): void;
}
