import { expect, it } from 'vitest';
import { MalformedBytes } from '../base/bytes.ts';
import type { Edit } from '../record/edits/edit.ts';
import { edit } from './edit-fields.ts';

const OBJECT = Uint8Array.of(0x7b, 0x7d);

it.each<Edit>([
  { kind: 'increment', by: '-1', requiresInteger: true, min: 0, max: 2 ** 53 - 1, ttlMs: 60_000 },
  { kind: 'touch', ttlMs: null },
  { kind: 'increment', by: `-${'9'.repeat(30)}.${'1'.repeat(17)}`, requiresInteger: false, defaultTtlMs: 5 },
  { kind: 'increment-fields', steps: OBJECT, ttlMs: null, defaultTtlMs: 5, type: 'hash' },
  { kind: 'touch', ttlMs: 1, expiresAtMs: 1_001 },
  { kind: 'merge', patch: OBJECT, create: true, ttlMs: 7, type: 'set' },
  { kind: 'merge', patch: OBJECT, create: false },
  { kind: 'merge', patch: OBJECT, create: false, removeWith: 'x'.repeat(32) },
])('arrives with all its details: %o', (value) => {
  expect(edit.decode(edit.encode(value))).toEqual(value);
});

it.each([
  ['an unknown kind', [['decrement', '1', null, null, null, null], [], [], null, null, false]],
  ['a bound that is no number', [['increment', '1', 'low', null, null, null], [], [], null, null, false]],
  ['a merge without a patch', [['merge', '0', null, null, null, null], [], [], null, null, false]],
  ['a touch without a TTL', [['touch', '0', null, null, null, null], [], [], null, null, false]],
  ['an unknown type of object', [['merge', '0', null, null, null, OBJECT], [], [], null, 'list', false]],
])('is malformed with %s', (_name, wire) => {
  expect(() => edit.decode(wire)).toThrow(MalformedBytes);
});
