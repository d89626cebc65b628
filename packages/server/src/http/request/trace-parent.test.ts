import { describe, expect, it } from 'vitest';
import { PARENT_ID, SAMPLED, TRACE_ID } from '../../../../../test/support/collector.ts';
import { parseTraceParent } from './trace-parent.ts';

const IDS = `${TRACE_ID}-${PARENT_ID}`;

describe('the header traceparent', () => {
  it.each([
    [SAMPLED, true],
    [`00-${IDS}-03`, true],
    [`00-${IDS}-02`, false],
    [`cc-${IDS}-01-more-fields`, true],
  ])('is read: %s', (traceparent, isSampled) => {
    expect(parseTraceParent({ headers: { traceparent } })).toEqual({ traceId: TRACE_ID, spanId: PARENT_ID, isSampled });
  });

  it.each([
    '',
    SAMPLED.toUpperCase(),
    SAMPLED.slice(0, -1),
    `${SAMPLED}-more`,
    `${SAMPLED}, ${SAMPLED}`,
    `ff-${IDS}-01`,
    `cc-${IDS}-01more`,
    SAMPLED.replace(TRACE_ID, '0'.repeat(32)),
    SAMPLED.replace(PARENT_ID, '0'.repeat(16)),
  ])('is ignored: %j', (traceparent) => {
    expect(parseTraceParent({ headers: { traceparent } })).toBeUndefined();
  });
});
