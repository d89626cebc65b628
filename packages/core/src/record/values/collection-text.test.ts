import { expect, it } from 'vitest';
import { binaryToJsonString, jsonStringToBinary } from './collection-text.ts';

const binary = (text: string) => Buffer.from(text).toString('latin1');

it.each([
  ['', '""'],
  [binary('grün "😀"\n'), '"grün \\"😀\\"\\n"'],
  [binary('\ufeffa'), '"\ufeffa"'],
  ['\xff\xfe', '"data:;base64,//4="'],
  ['a\0b', '"data:;base64,YQBi"'],
  ['data:;base64,//4=', '"data:;base64,ZGF0YTo7YmFzZTY0LC8vND0="'],
  ['data:;base64,YQ==', '"data:;base64,YQ=="'],
  ['data:;base64,no base64!', '"data:;base64,no base64!"'],
])('writes %j as %s, and reads it back', (bytes, quoted) => {
  expect(binaryToJsonString(bytes)).toBe(quoted);
  expect(jsonStringToBinary(quoted)).toBe(bytes);
});
