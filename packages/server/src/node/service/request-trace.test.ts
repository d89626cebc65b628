import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { RequestTrace } from './request-trace.ts';

describe('the trace of a request', () => {
  it('shows a disk that has not responded until the end', () => {
    const trace = new RequestTrace();
    trace.recordWaitFor(undefined, new Promise(() => {}), { monotonicMs: () => 5 });
    expect(trace.end(90)).toMatchObject([{ name: 'disk', startMs: 5, endMs: 90 }]);
  });

  it('counts the hops of a receipt from the start of the operation', () => {
    const trace = new RequestTrace();
    trace.addHops([{ node: 'eu-1' as NodeName, region: 'eu' as RegionName, round: 1, atMs: 2, ms: 80 }], 100);
    expect(trace.end(200)).toMatchObject([{ name: 'region eu', startMs: 102, endMs: 182 }]);
  });

  it('joins waits that overlap, and keeps only so many others', () => {
    const trace = new RequestTrace();
    for (let at = 0; at < 100; at++) trace.recordWait(undefined, at, at + 2);
    for (let at = 200; at < 900; at += 2) trace.recordWait(undefined, at, at + 1);
    const spans = trace.end(1_000);
    expect([spans.length, spans[0]]).toMatchObject([64, { startMs: 0, endMs: 101 }]);
  });
});
