import { expect, it } from 'vitest';
import { asciiBytesOf, binaryOfBase64, binaryOfBytes, textIfUtf8, textOfUtf8, utf8BytesOf } from './texts.ts';

it.each(['plain', '\u0080', '\ufeffkey', 'é'.repeat(49)])('%j comes back from its UTF-8', (text) => {
  expect([textOfUtf8(utf8BytesOf(text)), textIfUtf8(utf8BytesOf(text))]).toEqual([text, text]);
});

it('any number of bytes comes back from a binary string', () => {
  const binary = '\0\x80\xff'.repeat(100_000);
  expect(binaryOfBytes(asciiBytesOf(binary)) === binary).toBe(true);
});

it('tells what is not UTF-8, or not base64', () => {
  const bytes = Uint8Array.of(0xff);
  expect([textOfUtf8(bytes), textIfUtf8(bytes), binaryOfBase64('*')]).toEqual(['\ufffd', undefined, undefined]);
});
