import { expect, it } from 'vitest';
import { isCompressedType, valueForm } from './media-types.ts';

it.each([
  ['Application/JSON ; kind=hash', 'json'],
  ['application/ld+json', 'text'],
  ['text/csv; charset="US-ASCII"', 'text'],
  ['text/csv; charset=latin1', 'base64'],
  ['application/xml-like', 'base64'],
])('a response carries %s as %s', (type, form) => expect(valueForm(type)).toBe(form));

it('knows which formats are compressed already', () => {
  const compressed = ['image/PNG', 'Video/mp4', 'application/zip'];
  expect([...compressed, 'image/svg+xml', 'image/bmp', 'text/plain'].filter(isCompressedType)).toEqual(compressed);
});
