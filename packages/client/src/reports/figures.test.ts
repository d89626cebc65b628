import { expect, it } from 'vitest';
import { bytesText, coordinatesText, durationText, fieldsText, namesText } from './figures.ts';

it.each([
  [null, '–'],
  [0.25, '0.3 ms'],
  [5, '5 ms'],
  [999, '999 ms'],
  [1_000, '1.0 s'],
  [10_000, '10 s'],
  [59_600, '1 min 00 s'],
  [3_599_000, '59 min 59 s'],
  [3_600_000, '1 h 00 min'],
  [86_400_000, '1 d'],
  [90_000_000, '1 d 1 h'],
])('shows %s ms as %s', (ms, text) => expect(durationText(ms)).toBe(text));

it.each([
  [null, '–'],
  [0, '0 B'],
  [1_023, '1023 B'],
  [1_024, '1.0 KiB'],
  [10 * 2 ** 20, '10 MiB'],
  [2 ** 50, '1024 TiB'],
])('shows %s bytes as %s', (bytes, text) => expect(bytesText(bytes)).toBe(text));

it('names the hemispheres', () => {
  expect([coordinatesText(-33.87, 151.2), coordinatesText(0, -78)]).toEqual(['33.9°S 151.2°E', '0.0°N 78.0°W']);
});

it('names the first of many, and counts the others', () => {
  expect([2, 1].map((shownMax) => namesText(['a', 'b'], shownMax))).toEqual(['a, b', 'a and 1 more']);
  expect(fieldsText([['items', 'a b']])).toBe('the field items."a b"');
  expect(fieldsText(Array.from({ length: 12 }, (_none, at) => [`f${at}`]))).toMatch(
    /^the fields f0, .*, f9 and 2 more$/,
  );
});
