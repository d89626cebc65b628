import type { BatchResult } from '@meridian/client/api/types';
import { BYTES_MEDIA, COLLECTION_MEDIA } from '@meridian/core/base/media-types';
import { beforeEach, expect, it } from 'vitest';
import { stopTime } from '../../fixtures.testing.ts';
import { itemToImportRow, matchesSourceItem } from './items.ts';
import type { SourceItem, SourceValue } from './server-source.ts';

const A = Buffer.from('a');
const TEXT: SourceValue = { type: 'string', bytes: A };
const HASH: SourceValue = { type: 'hash', entries: [[A, Buffer.from('b')]] };
const itemOf = (content: SourceValue, leftMs?: number): SourceItem => ({
  name: A,
  content,
  expiresAtMs: leftMs === undefined ? null : Date.now() + leftMs,
});
const timeIn = (ms: number) => new Date(Date.now() + ms).toISOString();

beforeEach(stopTime);

it.each<[SourceValue, object]>([
  [TEXT, { value: 'YQ==', encoding: 'base64', contentType: 'text/plain;charset=utf-8' }],
  [
    { type: 'string', bytes: Buffer.of(255) },
    { value: '/w==', encoding: 'base64', contentType: BYTES_MEDIA },
  ],
  [HASH, { value: { a: 'b' }, contentType: COLLECTION_MEDIA.hash }],
  [
    { type: 'set', members: [A] },
    { value: { a: true }, contentType: COLLECTION_MEDIA.set },
  ],
])('writes %j with its type and without a default TTL, and knows it again', (content, stored) => {
  expect(JSON.parse(itemToImportRow(itemOf(content), 'p:').operation)).toEqual({
    op: 'put',
    key: 'p:a',
    ttl: null,
    ...stored,
  });
  expect(matchesSourceItem(itemOf(content), { status: 200, ...stored })).toBe(true);
});

it('keeps a time of expiry, up to the longest TTL', () => {
  const endOf = (leftMs: number) => JSON.parse(itemToImportRow(itemOf(TEXT, leftMs), '').operation).expiresAt;
  expect([endOf(1_000), endOf(2 ** 60)]).toEqual([timeIn(1_000), timeIn(100 * 365 * 86_400_000)]);
});

it.each<[string, SourceValue, Partial<BatchResult>]>([
  ['another text', TEXT, { value: 'b' }],
  ['a missing key', TEXT, { status: 404 }],
  ['an end that the source does not have', TEXT, { value: 'a', expiresAt: '2100-01-01T00:00:00Z' }],
  ['another type', HASH, { value: { a: 'b' } }],
  ['another field', HASH, { value: { a: 'c' }, contentType: COLLECTION_MEDIA.hash }],
  ['one more field', HASH, { value: { a: 'b', c: 'd' }, contentType: COLLECTION_MEDIA.hash }],
])('the comparison notices %s', (_what, content, read) => {
  expect(matchesSourceItem(itemOf(content), { status: 200, ...read })).toBe(false);
});

it.each([
  [4_999, true],
  [5_000, false],
])('the comparison tolerates an end that is %i ms early: %s', (ms, isTolerated) => {
  expect(matchesSourceItem(itemOf(TEXT, ms), { status: 200, value: 'a', expiresAt: timeIn(0) })).toBe(isTolerated);
  expect(matchesSourceItem(itemOf(TEXT, ms), { status: 404 })).toBe(isTolerated);
});
