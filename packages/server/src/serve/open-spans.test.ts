import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { Collector, PARENT_ID, TRACE_ID } from '../../../../test/support/collector.ts';
import { systemClock } from '../adapters/system/system-clock.ts';
import type { TracedRequest } from '../ports/spans.ts';
import { openSpans } from './open-spans.ts';

const AS_JSON = { OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json' };
const REQUEST: TracedRequest = {
  parent: { traceId: TRACE_ID, spanId: PARENT_ID, isSampled: true },
  state: 'a=b',
  name: 'PUT /kv/*',
  startMs: 10,
  endMs: 20,
  hasFailed: true,
  attributes: { absent: undefined },
  waits: [{ name: 'disk', startMs: 12, endMs: 15 }],
};
const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
/** It stands still, so a busy machine does not cut the last export short. */
const clock = { ...systemClock, wallMs: () => 5_020, monotonicMs: () => 20, timer: () => () => {} };
let collector: Collector;
beforeEach(async () => {
  collector = await new Collector().listen();
  log.warn.mockClear();
});
afterEach(() => {
  collector.close();
  vi.unstubAllEnvs();
});

const open = (more = {}) =>
  openSpans(
    { OTEL_EXPORTER_OTLP_ENDPOINT: collector.url, ...more },
    { node: 'us-1', region: 'us', version: '1', log, clock },
  );

async function sendOne(more = {}): Promise<boolean | undefined> {
  const spans = await open(more);
  spans?.sink.add(REQUEST);
  return spans?.close();
}

describe('the export of spans', () => {
  it('puts a request below its caller, and its waits below it', async () => {
    expect(await sendOne(AS_JSON)).toBe(true);
    const times = { startTimeUnixNano: '5012000000', endTimeUnixNano: '5015000000' };
    expect(collector.spans).toMatchObject([
      { name: 'disk', traceId: TRACE_ID, parentSpanId: collector.spans[1]?.spanId, ...times },
      { traceId: TRACE_ID, parentSpanId: PARENT_ID, traceState: 'a=b', kind: 2, status: { code: 2 }, attributes: [] },
    ]);
  });

  it('follows the standard variables', async () => {
    vi.stubEnv('OTEL_EXPORTER_OTLP_HEADERS', 'x-team=shop');
    vi.stubEnv('OTEL_SERVICE_NAME', 'carts');
    await sendOne({ OTEL_EXPORTER_OTLP_ENDPOINT: `${collector.url}/base/` });
    await sendOne({ OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: `${collector.url}/own` });
    const headers = { 'content-type': 'application/x-protobuf', 'x-team': 'shop' };
    expect(collector.posts).toMatchObject([{ url: '/base/v1/traces', headers }, { url: '/own' }]);
    expect(collector.text).toContain('carts');
  });

  it.each([
    [{ OTEL_EXPORTER_OTLP_ENDPOINT: '' }, 0],
    [{ OTEL_SDK_DISABLED: 'TRUE' }, 0],
    [{ OTEL_TRACES_EXPORTER: 'none' }, 0],
    [{ OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc' }, 1],
    [{ OTEL_EXPORTER_OTLP_ENDPOINT: 'no url' }, 1],
  ])('is off with %j, and gives %i warnings', async (variables, warnings) => {
    expect(await open(variables)).toBeUndefined();
    expect(log.warn).toHaveBeenCalledTimes(warnings);
  });

  it('says so if the collector rejects the spans', async () => {
    collector.status = 401;
    expect(await sendOne()).toBe(false);
    expect(log.warn).toHaveBeenCalledWith(
      { event: 'tracing.spans_dropped', spansLost: 2, reason: '401' },
      'spans did not reach the collector',
    );
  });

  it('keeps only so many spans for a slow collector, and goes on afterwards', async () => {
    const spans = await open(AS_JSON);
    for (let count = 0; count < 50_000; count++) spans?.sink.add(REQUEST);
    expect(log.warn).toHaveBeenCalledTimes(1);
    await expect.poll(() => collector.posts.length).toBeGreaterThan(1);
    spans?.sink.add(REQUEST);
    await spans?.close();
    expect(collector.spans).toHaveLength(4_096 + 2);
  });
});
