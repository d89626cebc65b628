import type { EventEmitter } from 'node:events';
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { MeridianError } from '@meridian/core/base/errors';
import type { FastifyRequest } from 'fastify';
import { ExpectedRejection } from '../node/service/expected-rejection.ts';
import { RequestTrace } from '../node/service/request-trace.ts';
import type { SpanSink, TracedRequest, TraceParent } from '../ports/spans.ts';
import { PlainResponse } from './connection/plain/plain-response.ts';
import { parseTraceParent } from './request/trace-parent.ts';

/** OpenTelemetry's HTTP conventions define only these methods. */
const KNOWN_METHOD = /^(?:GET|HEAD|PUT|POST|PATCH|DELETE|OPTIONS|QUERY|TRACE)$/;

/**
 * Creates OpenTelemetry spans for requests whose `traceparent` header marks them as sampled. Exists only on a node that
 * has a trace collector configured.
 */
export class RequestSpans {
  readonly #sink: SpanSink;
  readonly #openSpans = new WeakMap<IncomingMessage, OpenSpan>();

  constructor(sink: SpanSink) {
    this.#sink = sink;
  }

  /** Wraps the outermost request listener, so that requests that never reach a route have a span too. */
  wrapListener(next: RequestListener): RequestListener {
    return (request, response) => {
      const parent = parseTraceParent(request);
      if (parent?.isSampled) this.#begin(parent, request, response);
      next(request, response);
    };
  }

  openSpanOf(request: IncomingMessage): OpenSpan | undefined {
    return request.headers.traceparent === undefined ? undefined : this.#openSpans.get(request);
  }

  #begin(parent: TraceParent, request: IncomingMessage, response: ServerResponse): void {
    const span = new OpenSpan(parent, 'encrypted' in request.socket ? 'https' : 'http');
    this.#openSpans.set(request, span);
    // A `PlainResponse`, from Meridian's fast path for simple requests, emits no `close` event.
    const closeEmitter: EventEmitter = response instanceof PlainResponse ? request.socket : response;
    const end = (): void => {
      closeEmitter.off('close', end);
      if (this.#openSpans.delete(request)) this.#sink.add(span.end(request, response));
    };
    response.once('finish', end);
    closeEmitter.on('close', end);
  }
}

class OpenSpan {
  readonly trace = new RequestTrace();
  readonly #parent: TraceParent;
  readonly #scheme: string;
  readonly #startMs = performance.now();
  #dequeuedMs: number | undefined;
  #requestId: string | undefined;
  #route: string | undefined;
  #error: MeridianError | undefined;

  constructor(parent: TraceParent, scheme: string) {
    this.#parent = parent;
    this.#scheme = scheme;
  }

  onDequeued(): void {
    this.#dequeuedMs = performance.now();
  }

  onRoute({ id, routeOptions }: FastifyRequest): void {
    this.#requestId = id;
    this.#route = routeOptions.url;
  }

  onFailure(requestId: string, error: MeridianError): void {
    this.#requestId = requestId;
    this.#error = error;
  }

  /** Ends the span. The conventions also require `url.path` and `url.query`, which are omitted because they contain keys. */
  end({ method = '', headers }: IncomingMessage, { headersSent, statusCode }: ServerResponse): TracedRequest {
    const [startMs, endMs, error] = [this.#startMs, performance.now(), this.#error];
    const isKnownMethod = KNOWN_METHOD.test(method);
    const hasFailed = !headersSent || ((error?.status ?? statusCode) >= 500 && !(error instanceof ExpectedRejection));
    // `figures` holds the details of an error.
    const missingRegions = error?.figures.missingRegions;
    return {
      parent: this.#parent,
      state: headers.tracestate as string | undefined,
      name: `${isKnownMethod ? method : 'HTTP'} ${this.#route ?? ''}`.trimEnd(),
      startMs,
      endMs,
      hasFailed,
      attributes: {
        'http.request.method': isKnownMethod ? method : '_OTHER',
        'http.route': this.#route,
        'http.response.status_code': headersSent ? statusCode : undefined,
        'url.scheme': this.#scheme,
        'error.type': hasFailed ? (error?.code ?? (headersSent ? String(statusCode) : 'connection_closed')) : undefined,
        'meridian.request.id': this.#requestId,
        'meridian.error.code': error?.code,
        'meridian.missing_regions': Array.isArray(missingRegions) ? missingRegions.map(String) : undefined,
        ...this.trace.attributes,
      },
      waits: [{ name: 'queue', startMs, endMs: this.#dequeuedMs ?? endMs }, ...this.trace.end(endMs)],
    };
  }
}
