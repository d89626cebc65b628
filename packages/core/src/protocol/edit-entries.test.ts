import { expect, it } from 'vitest';
import type { Edit } from '../record/edits/edit.ts';
import { decodeDetailedEdit, encodeDetailedEdit } from './edit-entries.ts';
import { sentDetails } from './extra-fields.ts';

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
])('arrives with all its details: %o', (edit) => {
  const sent = encodeDetailedEdit(edit);
  expect(sentDetails.check([null, [sent], null, true])).toBe(true);
  expect(decodeDetailedEdit(sent)).toEqual(edit);
});
