import type { OtlpOptions } from '../adapters/otlp/otlp-spans.ts';
import type { SpanSink } from '../ports/spans.ts';
import { endsWithin } from './ends-within.ts';

/** How long a stopped node waits for the collector to receive the last spans. */
const LAST_SPANS_MS_MAX = 1_000;

export interface OpenedSpans {
  readonly sink: SpanSink;
  /** Resolves with whether the last spans were sent in time. If not, further attempts may keep the process alive. */
  close(): Promise<boolean>;
}

/**
 * Loads OpenTelemetry if its standard environment variables name a collector. Invalid values are only logged:
 * platforms set these variables for all their programs, and that must not keep a node from starting.
 */
export async function openSpans(
  environment: NodeJS.ProcessEnv,
  options: Omit<OtlpOptions, 'url' | 'isJson'>,
): Promise<OpenedSpans | undefined> {
  const { log, clock } = options;
  const read = (name: string) => environment[`OTEL_${name}`]?.trim() || undefined;
  const readLowerCase = (name: string) => read(name)?.toLowerCase();
  const url = read('EXPORTER_OTLP_TRACES_ENDPOINT') ?? read('EXPORTER_OTLP_ENDPOINT')?.replace(/\/?$/, '/v1/traces');
  if (!url || readLowerCase('SDK_DISABLED') === 'true' || readLowerCase('TRACES_EXPORTER')?.includes('otlp') === false)
    return undefined;
  const protocol =
    readLowerCase('EXPORTER_OTLP_TRACES_PROTOCOL') ?? readLowerCase('EXPORTER_OTLP_PROTOCOL') ?? 'http/protobuf';
  if (protocol !== 'http/protobuf' && protocol !== 'http/json') {
    log.warn(
      { event: 'tracing.protocol_unsupported', protocol },
      'span export is disabled; OTEL_EXPORTER_OTLP_PROTOCOL must be http/protobuf or http/json',
    );
    return undefined;
  }
  if (!/^https?:\/\/[^/]/i.test(url) || !URL.canParse(url)) {
    log.warn(
      { event: 'tracing.endpoint_invalid' },
      'span export is disabled; OTEL_EXPORTER_OTLP_ENDPOINT must be a URL such as http://collector:4318',
    );
    return undefined;
  }
  const { OtlpSpans } = await import('../adapters/otlp/otlp-spans.ts');
  const sink = new OtlpSpans({ ...options, url, isJson: protocol === 'http/json' });
  // Log only the origin, because the rest of the URL may contain a secret.
  log.info(
    { event: 'tracing.enabled', collector: new URL(url).origin, protocol },
    'exporting the spans of sampled requests to a collector',
  );
  return { sink, close: () => endsWithin(LAST_SPANS_MS_MAX, sink.close(), clock).catch(() => false) };
}
