import { expect, it } from 'vitest';
import { decodePageChanges } from '../entries/crdt-table.ts';
import { NO_COMPRESSION } from '../values/compressed-value.testing.ts';
import { MERGE_BYTES_MAX, PATCH_FIELDS_MAX } from '../values/merge-json.ts';
import { contentTypeFor } from '../values/object-types.ts';
import { SPARE_REMOVALS_KEPT } from '../write/field-writes.ts';
import { jsonOf, merge, put, Replicas, sadd, srem } from '../write/replicas.testing.ts';
import type { Edit } from './edit.ts';
import { editRejectionError } from './edit-rejections.ts';
import { editValue } from './edit-value.ts';

const merging = (patch: unknown, more = {}): Edit => ({ kind: 'merge', patch: jsonOf(patch), ...more });
const adding = (steps: unknown): Edit => ({ kind: 'increment-fields', steps: jsonOf(steps) });
const HALF = 'x'.repeat(MERGE_BYTES_MAX / 2);

it.each([
  ['a field of a hash in JSON', 'no-object', 'json', {}, merging({ a: 'b' }, { type: 'hash' })],
  ['a count in a list', 'no-object', 'json', [], adding({ a: 1 })],
  ['a field of a corrupt hash', 'no-object', 'hash', '{1:2}', merging({ a: 'b' })],
  ['a count in a set', 'no-entry', 'set', { a: true }, adding({ b: 1 })],
  ['a count below a text', 'no-number', 'json', { a: 'text' }, adding({ a: { b: 1 } })],
  ['a sum with too many digits', 'out-of-range', 'json', { a: 9e29 }, adding({ a: 1e29 })],
  ['too many fields', 'too-large', 'json', {}, adding(`{${'"a":1,'.repeat(PATCH_FIELDS_MAX)}"a":1}`)],
  ['a result that is too long', 'too-large', 'hash', { a: HALF }, merging({ b: HALF })],
] as const)('both modes reject %s as %s', (_name, rejection, type, value, edit) => {
  const contentType = contentTypeFor(type);
  expect(editValue({ body: jsonOf(value), contentType, expiresAtMs: null }, edit, 0, NO_COMPRESSION)).toBe(rejection);
  expect(new Replicas().write(0, put(value, undefined, undefined, contentType), (writer) => writer.edit(edit))).toBe(
    rejection,
  );
});

it.each(['too-deep', 'too-many-entries'] as const)(
  'a client learns of the rejection %s as a value that is too large',
  (rejection) => {
    expect(editRejectionError(rejection, 'key').code).toBe('VALUE_TOO_LARGE');
  },
);

it('keeps few removals, but one that hides a member of a concurrent put', () => {
  const replicas = new Replicas();
  replicas.write(0, sadd('stays'), sadd('gone'));
  replicas.heal();
  replicas.write(0, srem('gone'));
  replicas.write(1, put({ stays: true, gone: true }, undefined, undefined, contentTypeFor('set')));
  replicas.heal();
  for (const round of 'abcd')
    for (const value of [true, null])
      replicas.write(
        0,
        merge(Object.fromEntries(Array.from({ length: SPARE_REMOVALS_KEPT.set }, (_none, at) => [round + at, value]))),
      );
  expect(replicas.values()).toEqual([{ stays: true }]);
  expect(decodePageChanges(replicas.record()!.changes!.pagesOfFields()).length).toBeLessThanOrEqual(
    1 + 2 * SPARE_REMOVALS_KEPT.set,
  );
});
