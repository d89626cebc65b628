import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import { readEncodedValue, writeValue } from '../../consensus/codec/register-value-codec.ts';
import type { RegisterValue } from '../../consensus/paxos/register.ts';
import { NO_TOTALS } from '../causality/totals.ts';
import { EMPTY_VECTOR } from '../causality/version-vector.ts';
import { decodeRecord, encodeRecord } from '../codec/record-codec.ts';
import { dot, record, sibling } from '../entries/record.testing.ts';
import type { Sibling, VersionedRecord } from '../entries/record.ts';
import { encodeOverwrite, OVERWRITE } from '../legacy/sibling-kinds.ts';
import { mergeRecords } from '../merge/merge.ts';
import { uncompressedRecordSize } from '../view/key-parts.ts';
import { BACKWARDS } from './compressed-value.testing.ts';
import { decompressed, type TypedBytes } from './compressed-value.ts';

const PLAIN = { body: Uint8Array.from({ length: 41 }, (_none, at) => at), contentType: 't'.repeat(255) };
const COMPRESSED = BACKWARDS.compress(PLAIN);
const DOT = dot('a.1', 1);
const written = (value: TypedBytes): Sibling => sibling(DOT, 1, value);
const overwriting = (value: TypedBytes): Sibling =>
  written({ body: encodeOverwrite({ marks: NO_TOTALS, ...value }), contentType: OVERWRITE });
const PLACES: Record<string, (value: TypedBytes) => VersionedRecord> = {
  'as a value': (value) => record([written(value)]),
  'over a counter': (value) => record([overwriting(value)]),
  'in the ledger': (value) =>
    record([sibling(dot('b.1', 1), 2, { body: null })], [{ sibling: written(value), hiddenAtMs: 2, keepUntilMs: 9 }]),
};

function registerBytes(value: TypedBytes): Uint8Array {
  const writer = new ByteWriter();
  const head = { version: 1, writer: DOT.store, timeMs: 1, expiresAtMs: null, session: EMPTY_VECTOR, requests: [] };
  writeValue(writer, { ...head, ...value });
  return writer.take();
}

/** Each form of the compressed value with one bit changed. */
function* corruptForms(): Generator<TypedBytes> {
  for (let bit = 0; bit < 8 * COMPRESSED.body.length; bit++)
    yield {
      ...COMPRESSED,
      body: COMPRESSED.body.map((byte, at) => (at === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte)),
    };
}

describe.each(Object.entries(PLACES))('a packed value %s', (_name, holding) => {
  const [plain, compressed] = [holding(PLAIN), holding(COMPRESSED)];

  it('is read as it was written, and counts with its plain size', () => {
    expect(decodeRecord(encodeRecord(compressed))).toEqual(compressed);
    expect(uncompressedRecordSize(compressed)).toBe(PLAIN.body.length);
  });

  it('makes its record unreadable if any bit has changed', () => {
    for (const corrupt of corruptForms())
      expect(() => decodeRecord(encodeRecord(holding(corrupt)))).toThrow(MalformedBytes);
  });

  it('replaces the plain form of the same write, and is not replaced by it', () => {
    expect(mergeRecords(plain, compressed)).toEqual({
      record: compressed,
      changed: true,
      equalsIncoming: true,
      hasFieldConflicts: false,
    });
    expect(mergeRecords(compressed, plain)).toMatchObject({ record: compressed, changed: false });
    const later = { ...plain, vector: new Map([...plain.vector, ...record([sibling(dot('c.1', 1), 0)]).vector]) };
    expect(mergeRecords(compressed, later)).toMatchObject({
      changed: true,
      equalsIncoming: false,
      hasFieldConflicts: false,
    });
  });
});

describe('a compressed value', () => {
  it('is read from a register, unless any bit has changed', () => {
    const read = (value: TypedBytes) => readEncodedValue(new ByteReader(registerBytes(value))) as RegisterValue;
    expect(read(COMPRESSED)).toMatchObject(COMPRESSED);
    for (const corrupt of corruptForms()) expect(() => read(corrupt)).toThrow(MalformedBytes);
  });

  it('gives back any bytes with their type', async () => {
    const values = fc.record({ body: fc.uint8Array(), contentType: fc.string({ unit: 'grapheme-ascii' }) });
    await fc.assert(
      fc.property(values, (value) => {
        expect(decompressed(BACKWARDS.compress(value), BACKWARDS.decompress)).toEqual(value);
      }),
    );
  });
});
