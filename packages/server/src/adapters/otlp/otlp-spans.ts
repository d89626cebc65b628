import { ROOT_CONTEXT, SpanKind, SpanStatusCode, TraceFlags, type Tracer, trace } from '@opentelemetry/api';
import { ExportResultCode, millisToHrTime, TraceState } from '@opentelemetry/core';
import { OTLPTraceExporter as JsonExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { OTLPTraceExporter as ProtobufExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import { defaultResource, detectResources, envDetector, resourceFromAttributes } from '@opentelemetry/resources';
import { BatchSpanProcessor, type SpanExporter, TracerProvider } from '@opentelemetry/sdk-trace';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { SpanSink, TracedRequest } from '../../ports/spans.ts';

/** The maximum number of spans that are queued for the collector or in flight. This many take a few megabytes. */
const UNSENT_SPANS_MAX = 4_096;
const SEND_AFTER_MS = 1_000;
const WARNING_INTERVAL_MS = 60_000;

export interface OtlpOptions {
  readonly url: string;
  readonly isJson: boolean;
  readonly node: string;
  readonly region: string;
  readonly version: string;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Sends spans to an OpenTelemetry collector. The OpenTelemetry libraries read the environment
 * variables for headers, TLS, compression and the resource.
 */
export class OtlpSpans implements SpanSink {
  readonly #options: OtlpOptions;
  readonly #provider: TracerProvider;
  readonly #tracer: Tracer;
  #unsentSpans = 0;
  #spansLost = 0;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: OtlpOptions) {
    const { url, isJson, node, region, version } = options;
    this.#options = options;
    const exporter = this.#withCounting(isJson ? new JsonExporter({ url }) : new ProtobufExporter({ url }));
    const nodeResource = resourceFromAttributes({
      'service.name': 'meridian',
      'service.version': version,
      'service.instance.id': node,
      'meridian.region': region,
    });
    this.#provider = new TracerProvider({
      resource: defaultResource()
        .merge(nodeResource)
        .merge(detectResources({ detectors: [envDetector] })),
      spanProcessors: [
        new BatchSpanProcessor({ exporter, maxQueueSize: UNSENT_SPANS_MAX, scheduledDelayMillis: SEND_AFTER_MS }),
      ],
    });
    this.#tracer = this.#provider.getTracer('meridian', version);
  }

  add(request: TracedRequest): void {
    const count = 1 + request.waits.length;
    // The library's own queue limit would drop only some of a request's spans, and only after the work of creating them.
    if (this.#unsentSpans + count > UNSENT_SPANS_MAX) {
      this.#reportLostSpans(count, 'the queue of unsent spans is full');
      return;
    }
    this.#unsentSpans += count;
    this.#record(request);
  }

  /** Sends the remaining spans. This takes as long as the collector does, and cannot be cancelled. Rejects if sending fails. */
  close(): Promise<void> {
    return this.#provider.shutdown();
  }

  /** Creates a span for the request, and a child span for each period in which the request waited. */
  #record({ parent, state, name, startMs, endMs, attributes = {}, hasFailed, waits }: TracedRequest): void {
    const { clock } = this.#options;
    const offsetMs = clock.wallMs() - clock.monotonicMs();
    const toWallTime = (ms: number) => millisToHrTime(ms + offsetMs);
    const callerContext = trace.setSpanContext(ROOT_CONTEXT, {
      traceId: parent.traceId,
      spanId: parent.spanId,
      traceFlags: TraceFlags.SAMPLED,
      isRemote: true,
      ...(state ? { traceState: new TraceState(state) } : {}),
    });
    const span = this.#tracer.startSpan(
      name,
      { kind: SpanKind.SERVER, startTime: toWallTime(startMs), attributes },
      callerContext,
    );
    if (hasFailed) span.setStatus({ code: SpanStatusCode.ERROR });
    const requestContext = trace.setSpan(ROOT_CONTEXT, span);
    for (const wait of waits)
      this.#tracer
        .startSpan(
          wait.name,
          { startTime: toWallTime(wait.startMs), attributes: wait.attributes ?? {} },
          requestContext,
        )
        .end(toWallTime(wait.endMs));
    span.end(toWallTime(endMs));
  }

  /** Wraps the exporter to count the spans that are still unsent, and those that were lost. */
  #withCounting(exporter: SpanExporter): SpanExporter {
    return {
      export: (spans, done) =>
        exporter.export(spans, (result) => {
          this.#unsentSpans -= spans.length;
          const error: NodeJS.ErrnoException | undefined = result.error;
          if (result.code !== ExportResultCode.SUCCESS)
            this.#reportLostSpans(spans.length, String(error?.code ?? error?.message));
          done(result);
        }),
      shutdown: () => exporter.shutdown(),
    };
  }

  #reportLostSpans(count: number, reason: string): void {
    const { clock, log } = this.#options;
    this.#spansLost += count;
    if (clock.monotonicMs() - this.#warnedAtMs < WARNING_INTERVAL_MS) return;
    this.#warnedAtMs = clock.monotonicMs();
    log.warn(
      { event: 'tracing.spans_dropped', spansLost: this.#spansLost, reason },
      'spans did not reach the collector',
    );
  }
}
