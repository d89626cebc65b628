// The boundary values of the options that several operations share. Each list has the ordinary value, and those at
// and beyond the limits of the front ends and of the peer protocol.

import { COLLECTION_MEDIA } from '@meridian/core/base/media-types';
import * as limits from '@meridian/core/base/request-limits';
import { TTL_SECONDS_MAX } from '@meridian/core/cluster/placement/namespace';
import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import { AMOUNT_DIGITS_MAX, AMOUNT_LENGTH_MAX, AMOUNT_PLACES } from '@meridian/core/record/values/amount';
import { PATCH_FIELDS_MAX } from '@meridian/core/record/values/merge-json';
import { HTTP_LIMITS, OPERATION_TIMEOUT_MS_MAX } from '@meridian/server/http/limits';
import { COMPRESSION_BYTES_MIN } from '@meridian/server/node/store/writes/value-compressor';
import { type Boundaries, times } from './draws.ts';
import type { Late, Text } from './steps.ts';

export const SAFE_MAX = Number.MAX_SAFE_INTEGER;
const HOUR_MS = 3_600_000;

function textsUpTo(lengthMax: number, start = ''): Boundaries<string> {
  return { within: [`${start}a`, start.padEnd(lengthMax, '~')], beyond: [start.padEnd(lengthMax + 1, '~')] };
}

export const FLAGS: Boundaries<boolean> = { within: [true, false] };
export const FLAG_TEXTS: Boundaries<string> = { within: ['true', 'false'] };

/** Each makes a key from a short name. JSON needs six characters for the filling of the last. */
export const KEY_FORMS: Boundaries<(name: string) => string> = {
  within: [
    (name) => name,
    (name) => `a/b c%"\\\0😀${name}`,
    (name) => name.padEnd(limits.KEY_BYTES_MAX, 'k'),
    (name) => name + '€'.repeat(Math.floor((limits.KEY_BYTES_MAX - name.length) / 3)),
    (name) => name.padEnd(limits.KEY_BYTES_MAX, '\x01'),
  ],
};
export const INVALID_KEYS = ['k'.repeat(limits.KEY_BYTES_MAX + 1), '€'.repeat(342)];

export const CONTENT_TYPES: Boundaries<string> = {
  within: ['text/plain', 'application/octet-stream', 'text/'.padEnd(limits.CONTENT_TYPE_LENGTH_MAX, 'x')],
  beyond: ['text/'.padEnd(limits.CONTENT_TYPE_LENGTH_MAX + 1, 'x')],
};
export const TEXTS: Boundaries<string> = {
  within: ['', 'text', '7', 'x'.repeat(COMPRESSION_BYTES_MIN - 1), 'y'.repeat(5 * COMPRESSION_BYTES_MIN)],
  large: ['z'.repeat(70_000), 'z'.repeat(HTTP_LIMITS.valueBytesMax)],
};
export const JSON_VALUES: Boundaries<unknown> = {
  within: [null, 5, 'text', [1], { count: 1, name: 'a', inner: { count: 2 } }, { long: 'v'.repeat(3_000) }],
};

/** What the keys of a case hold at first. */
export const FIRST_VALUES = {
  number: { value: 500 },
  object: { value: { count: 1, name: 'a', inner: { count: 2 } } },
  text: { value: 'some text', contentType: 'text/plain', ttl: 3_600 },
  hash: { value: { count: '1', name: 'a' }, contentType: COLLECTION_MEDIA.hash },
  set: { value: { a: true, b: true }, contentType: COLLECTION_MEDIA.set },
  missing: undefined,
} as const;
export type Holding = keyof typeof FIRST_VALUES;

export const AMOUNTS: Boundaries<string> = {
  within: [
    ...['1', '-7', '0', '-0', '0.5', '1e3', '1e-400', String(SAFE_MAX), '9007199254740993'],
    `-${'9'.repeat(AMOUNT_DIGITS_MAX)}.${'9'.repeat(AMOUNT_PLACES)}`,
    '0.'.padEnd(AMOUNT_LENGTH_MAX, '3'),
    '0.'.padEnd(AMOUNT_LENGTH_MAX + 1, '3'),
    '2.'.padEnd(100, '0'),
    '9'.repeat(AMOUNT_LENGTH_MAX + 1),
  ],
  beyond: ['1e30', '1e9999', '0.'.padEnd(5_000, '7')],
};
export const BOUNDS: Boundaries<number> = { within: [0, 500, -SAFE_MAX, SAFE_MAX], beyond: [0.5, SAFE_MAX + 1] };
export const FIELD_COUNTS: Boundaries<number> = {
  within: [1, 1, 2, 60],
  large: [PATCH_FIELDS_MAX - 3, PATCH_FIELDS_MAX, PATCH_FIELDS_MAX + 1],
};
export const FIELD_NAMES: Boundaries<string> = { within: ['count', 'count', 'name', '', '"\\é', 'f'.repeat(5_000)] };
export const REMOVE_WITH = textsUpTo(limits.REMOVE_WITH_LENGTH_MAX);

export const TTLS: Boundaries<number | null> = {
  within: [1, 3_600, TTL_SECONDS_MAX, null],
  beyond: [0, -1, 1.5, TTL_SECONDS_MAX + 1],
};
export const EXPIRY_TIMES: Boundaries<Late<number>> = {
  within: [({ nowMs }) => nowMs + HOUR_MS, ({ nowMs }) => nowMs + 1_000, () => TIME_MS_MAX, () => 0, () => -1],
  beyond: [() => TIME_MS_MAX + 1],
};

export const LEVELS: Boundaries<string> = { within: ['eventual', 'session', 'quorum', 'strong'] };
/** A tighter bound, like a shorter timeout, would measure the way to the holder, which does differ. */
export const STALENESS: Boundaries<string> = { within: ['3001ms', '999999h'], beyond: ['-1s'] };
export const TIMEOUTS: Boundaries<string> = {
  within: ['1001', String(OPERATION_TIMEOUT_MS_MAX)],
  beyond: ['0', '1.5', String(OPERATION_TIMEOUT_MS_MAX + 1)],
};
export const REQUEST_IDS: Boundaries<string> = {
  within: [0, 1].map((more) => 'r'.repeat(limits.LOGGED_REQUEST_ID_LENGTH_MAX + more)),
};
export const RESERVATIONS = textsUpTo(limits.RESERVATION_NAME_LENGTH_MAX);
export const IDEMPOTENCY_KEYS = textsUpTo(256);
export const OVERLAPS: Boundaries<string> = { within: ['keep', 'refuse', 'refuse-region', 'refuse-all'] };
export const SESSIONS: Boundaries<Text> = {
  within: [({ sessions }) => sessions.at(-1) ?? '', ({ sessions }) => sessions.slice(0, 3).join(), ''],
  beyond: ['forged'],
};

export const CONTEXTS: Boundaries<(key: string) => Text> = {
  within: [
    (key) => (seen) => seen.contexts.get(key)?.at(-1) ?? '',
    (key) => (seen) => seen.contexts.get(key)?.[0] ?? '',
    (key) => (seen) => seen.returnedContexts.get(key) ?? '',
    (key) => (seen) => seen.siblingContexts.get(key) ?? seen.contexts.get(key)?.at(-1) ?? '',
    () => '',
  ],
  beyond: [() => 'forged'],
};

const etagsAround =
  (count: number) =>
  (key: string): Text =>
  ({ versions }) =>
    times(count, (at) => `"v${(versions.get(key) ?? 1) + at}.1"`).join(', ');
export const IF_MATCH: Boundaries<(key: string) => Text> = {
  within: [
    etagsAround(1),
    etagsAround(2),
    etagsAround(limits.CONDITION_VERSIONS_MAX),
    () => '*',
    () => `"v${SAFE_MAX}.1"`,
    () => `"v${SAFE_MAX + 1}.1"`,
    () => '"v1.99"',
  ],
  beyond: [etagsAround(limits.CONDITION_VERSIONS_MAX + 1), () => '"v0.1"', () => '3'],
};
