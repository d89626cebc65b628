import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import { formatIsoTime, keyHeaders } from './envelope.ts';

describe('formatIsoTime', () => {
  it('is what Date would write, for any time a record can have', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: TIME_MS_MAX }), (timeMs) => {
        expect(formatIsoTime(timeMs)).toBe(new Date(timeMs).toISOString());
      }),
    );
    for (const timeMs of [
      0, 999, 1000, 256_000, 256_999, 512_000, 1_795_921_200_999, 1_795_921_201_000, 1_795_921_200_500,
    ])
      expect(formatIsoTime(timeMs)).toBe(new Date(timeMs).toISOString());
  });
});

describe('keyHeaders', () => {
  const receipt = { region: 'us', node: 'us-1', hops: [] };

  it.each([
    [128, false],
    [129, true],
    [2_795, true],
    [2_796, false],
  ])('adds a short token only to a long session that leaves room for it: %i characters', (length, isAdded) => {
    const head = { receipt, session: 's'.repeat(length), sessionDelta: () => 'short' };
    expect(keyHeaders(stub({ headers: {} }), stub(head)).includes('Meridian-Session-Added: short')).toBe(isAdded);
  });

  it.each([
    ['application/json;write-id=a', {}, '1, stream'],
    ['application/json;write-id=a', { version: 1, ticket: { timeMs: 1, epoch: 'e' } }, 'stream'],
    ['application/json;write-id=a', { version: 1 }, undefined],
    ['application/json', {}, undefined],
  ])('offers batching only to a client with write ids: %s, %j', (accept, head, offer) => {
    const headers = keyHeaders(stub({ headers: { accept } }), stub({ receipt, session: '', ...head }));
    expect(/Meridian-Batching: (.*)/.exec(headers)?.[1]).toBe(offer);
  });

  it.each([true, false])('says whether a request was forwarded: %s', (isForwarded) => {
    const head = { session: '', receipt, isForwarded };
    expect(keyHeaders(stub({ headers: {} }), stub(head)).includes('Meridian-Forwarded')).toBe(isForwarded);
  });
});
