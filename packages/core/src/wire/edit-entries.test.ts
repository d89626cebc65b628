import { expect, it } from 'vitest';
import type { Edit } from '../edits/edit.ts';
import { editEntries, editOf } from './edit-entries.ts';
import { sentEdit } from './extra-fields.ts';

it.each<Edit>([
  { kind: 'increment', by: -1, min: 0, max: 2 ** 53 - 1, ttlMs: 60_000 },
  { kind: 'increment', by: 2 ** 53 - 1, min: undefined, max: undefined, ttlMs: null },
  { kind: 'touch', ttlMs: null },
  { kind: 'touch', ttlMs: 1 },
  { kind: 'merge', patch: Uint8Array.of(0x7b, 0x7d) },
])('arrives as it was sent: %o', (edit) => {
  const sent = editEntries(edit);
  expect(sentEdit.check(sent)).toBe(true);
  expect(editOf(sent)).toEqual(edit);
});
