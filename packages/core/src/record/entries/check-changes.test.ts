import { describe, expect, it } from 'vitest';
import { MalformedBytes } from '../../base/bytes.ts';
import { JSON_DEPTH_MAX } from '../../base/json/scanner.ts';
import { add, merge, Replicas } from '../write/replicas.testing.ts';
import { checkChanges } from './check-changes.ts';
import type { CrdtEntry } from './crdt-entry.ts';
import { CrdtTable, decodePageChanges } from './crdt-table.ts';
import { dot } from './record.testing.ts';

/** Checks a record with a field and a count, after its change of this kind was altered. */
function check(kind: CrdtEntry['kind'], altered: object, copies = 1): void {
  const replicas = new Replicas();
  replicas.write(0, add({ a: 1 }), merge({ b: 2 }));
  const { changes, vector } = replicas.record()!;
  const all = decodePageChanges(changes!.pages).flatMap((one) =>
    one.kind === kind ? Array(copies).fill({ ...one, ...altered }) : one,
  );
  checkChanges(CrdtTable.of([all]), vector);
}

describe('imported changes', () => {
  it.each([null, 'null', '{}', '[1]'])('may set a field to %j, once', (text) => {
    const value = text && Buffer.from(text);
    expect(() => check('field', { value })).not.toThrow();
    expect(() => check('field', { value }, 2)).toThrow(MalformedBytes);
  });

  it.each(['nope', ' 1', '{"a":1}'])('may not set a field to the text %j', (text) => {
    expect(() => check('field', { value: Buffer.from(text) })).toThrow(MalformedBytes);
  });

  it.each([
    ['a write that the record has not seen', 'field', { dot: dot('store0.a', 99) }],
    ['a count without a start', 'count', { start: 0 }],
    ['a name that is cut off', 'field', { path: 'j"b' }],
    ['a name in another spelling', 'count', { path: 'j"\\u0061"' }],
    ['a field that lies too deep', 'field', { path: `j${'"b"'.repeat(JSON_DEPTH_MAX + 1)}` }],
    ['a field of another type of object', 'field', { path: 's"b"' }],
    ['a count in the place of an early mark', 'count', { path: '#1' }],
  ] as const)('may not have %s', (_name, kind, altered) => {
    expect(() => check(kind, altered)).toThrow(MalformedBytes);
  });
});
