import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { peek } from './peek.ts';

const stream = () => Readable.from(['ab', 'cd', 'ef'].map((piece) => Buffer.from(piece)));

it.each([
  [3, 'abc'],
  [7, 'abcdef'],
])('looks at up to %i bytes, and loses none', async (size, head) => {
  const peeked = await peek(stream(), size);
  expect([String(peeked.head), await text(peeked.bytes)]).toEqual([head, 'abcdef']);
});

it('closes the stream if its reader stops early', async () => {
  const source = stream();
  for await (const _piece of (await peek(source, 1)).bytes) break;
  expect(source.destroyed).toBe(true);
});
