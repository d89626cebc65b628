import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ByteReader, ByteWriter, MalformedBytes } from './bytes.ts';

const writer = new ByteWriter();
function written(write: (to: ByteWriter) => void): Uint8Array {
  write(writer);
  return writer.take();
}
const varint = (value: number) => written((to) => to.varint(value));
const reader = (...bytes: number[]) => new ByteReader(Uint8Array.from(bytes));

describe('a varint', () => {
  it('encodes every whole number from 0 to 2^53 - 1 in as few bytes as possible', async () => {
    const powers = fc
      .tuple(fc.nat({ max: 53 }), fc.integer({ min: -1, max: 1 }))
      .map(([power, off]) => 2 ** power + off);
    const number = fc.oneof(fc.maxSafeNat(), powers).filter((value) => value >= 0 && Number.isSafeInteger(value));
    await fc.assert(
      fc.property(number, (value) => {
        const bytes = varint(value);
        const from = new ByteReader(bytes);
        expect(from.varint()).toBe(value);
        expect(from.isAtEnd).toBe(true);
        expect(bytes.length).toBe(Math.max(1, Math.ceil(value.toString(2).length / 7)));
      }),
      { numRuns: 2000 },
    );
    expect(varint(300)).toEqual(Uint8Array.of(0xac, 0x02));
    expect(varint(Number.MAX_SAFE_INTEGER)).toEqual(Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x0f));
  });

  it('is rejected from 2^53 on, and if it does not end', () => {
    expect(() => reader(0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10).varint()).toThrow(MalformedBytes);
    expect(() => reader(0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f).varint()).toThrow(MalformedBytes);
    expect(() => reader(0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x8f, 0x00).varint()).toThrow(MalformedBytes);
    expect(() => new ByteReader(new Uint8Array(100).fill(0x80)).varint()).toThrow(MalformedBytes);
  });

  it('is rejected unless it has the shortest form', () => {
    expect(() => reader(0x80, 0x00).varint()).toThrow(MalformedBytes);
    expect(() => reader(0x81, 0x80, 0x00).varint()).toThrow(MalformedBytes);
    expect(reader(0x00).varint()).toBe(0);
  });

  it('is rejected if it is cut off', () => {
    expect(() => reader().varint()).toThrow(MalformedBytes);
    expect(() => reader(0x80).varint()).toThrow(MalformedBytes);
  });
});

describe('a short text', () => {
  it('encodes up to 255 printable characters', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: 'grapheme-ascii', maxLength: 255, size: 'max' }), (text) => {
        expect(new ByteReader(written((to) => to.shortText(text))).shortText()).toBe(text);
      }),
    );
  });

  it('is read correctly after thousands of others', () => {
    const texts = Array.from({ length: 5_000 }, (_, at) => `store-${at % 2_000}.${at % 7}`);
    const bytes = written((to) => {
      for (const text of texts) to.shortText(text);
    });
    const from = new ByteReader(bytes);
    for (const text of texts) expect(from.shortText()).toBe(text);
  });

  it('is rejected if it has other characters or is longer than the bytes left', () => {
    for (const code of [0x00, 0x1f, 0x7f, 0x80, 0xff])
      expect(() => reader(2, 0x61, code).shortText()).toThrow(MalformedBytes);
    expect(() => reader(3, 0x61, 0x62).shortText()).toThrow(MalformedBytes);
  });
});

describe('a blob', () => {
  it('is a view on the received bytes, not a copy', () => {
    const bytes = written((to) => to.blob(Uint8Array.of(1, 2, 3)));
    const blob = new ByteReader(bytes).blob();
    expect(blob).toEqual(Uint8Array.of(1, 2, 3));
    expect(blob.buffer).toBe(bytes.buffer);
  });

  it('is rejected without allocating memory if it is longer than the bytes left', () => {
    expect(() => reader(4, 1, 2, 3).blob()).toThrow(MalformedBytes);
    expect(() => reader(0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x0f).blob()).toThrow(MalformedBytes);
    expect(() => reader(3, 1, 2).count()).toThrow(MalformedBytes);
  });

  it('can have any size', () => {
    for (const length of [0, 1, 127, 128, 1023, 1024, 1025, 100_000]) {
      const bytes = new Uint8Array(length).map((_, at) => at);
      expect(new ByteReader(written((to) => to.blob(bytes))).blob()).toEqual(bytes);
    }
  });
});

describe('a writer', () => {
  it('rejects everything that a reader would reject', () => {
    for (const value of [-1, 0.5, 2 ** 53, Number.NaN, Number.POSITIVE_INFINITY])
      expect(() => writer.varint(value)).toThrow(RangeError);
    for (const text of ['x'.repeat(256), 'é', 'a\n', '\u0161'])
      expect(() => writer.shortText(text)).toThrow(RangeError);
  });

  it('starts with an empty buffer after a rejection', () => {
    writer.uint8(9);
    expect(() => writer.shortText('ab\u0000')).toThrow(RangeError);
    expect(varint(5)).toEqual(Uint8Array.of(5));
  });

  it('does not change the bytes that it has returned', async () => {
    const length = fc.oneof(fc.nat(40), fc.nat(1_100), fc.nat(70_000));
    const encoding = fc.record({ lengths: fc.array(length, { maxLength: 3 }), isRejected: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(encoding, { minLength: 20, maxLength: 60 }), (encodings) => {
        const taken = encodings.flatMap(({ lengths, isRejected }, number) => {
          const blobs = lengths.map((bytes) => Buffer.alloc(bytes, number + 1));
          for (const blob of blobs) writer.blob(blob);
          writer.shortText(`text ${number}`);
          if (!isRejected) return { blobs, number, bytes: writer.take() };
          expect(() => writer.varint(-1)).toThrow(RangeError);
          return [];
        });
        for (const { blobs, number, bytes } of taken) {
          const from = new ByteReader(bytes);
          expect(blobs.every((blob) => blob.equals(from.blob()))).toBe(true);
          expect([from.shortText(), from.isAtEnd]).toEqual([`text ${number}`, true]);
        }
      }),
    );
  });
});

it('explains a decoding error and what to check, and keeps the bare detail for callers', () => {
  const error = new MalformedBytes('a ballot is out of range');
  expect(error.message).toMatch(/cannot be decoded \(a ballot is out of range\).*meridian status --nodes/);
  expect(error.detail).toBe('a ballot is out of range');
});
