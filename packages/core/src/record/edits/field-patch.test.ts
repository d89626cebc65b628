import { expect, it } from 'vitest';
import { JSON_DEPTH_MAX, JsonError } from '../../base/json/scanner.ts';
import { readFieldPatch } from './field-patch.ts';

it('counts nested fields towards the limit', () => {
  const patch = Buffer.from('{"a":{"b":1},"c":null}');
  expect(readFieldPatch(patch, 3).size).toBe(2);
  expect(() => readFieldPatch(patch, 2)).toThrow(RangeError);
});

it('rejects a patch that is nested too deeply, or has text behind it', () => {
  const nested = (depth: number) => Buffer.from(`${'{"a":'.repeat(depth)}1${'}'.repeat(depth)}`);
  expect(readFieldPatch(nested(JSON_DEPTH_MAX)).size).toBe(1);
  for (const patch of [nested(JSON_DEPTH_MAX + 1), Buffer.from('{} 1')])
    expect(() => readFieldPatch(patch)).toThrow(JsonError);
});
