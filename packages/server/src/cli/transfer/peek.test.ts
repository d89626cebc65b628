import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { peek } from './peek.ts';

const stream = () => Readable.from(['ab', 'cd', 'ef'].map((piece) => Buffer.from(piece)));

it.each([
  [3, 9, 'abc', false],
  [7, 9, 'abcdef', true],
  [7, 2, 'ab', false],
])('looks at up to %i bytes, of which %i are enough, and loses none', async (size, enough, head, isWhole) => {
  const peeked = await peek(stream(), size, ({ length }) => length >= enough);
  expect([String(peeked.head), peeked.isWholeStream, await text(peeked.bytes)]).toEqual([head, isWhole, 'abcdef']);
});

it('closes the stream if its reader stops early', async () => {
  const source = stream();
  for await (const _piece of (await peek(source, 1, () => false)).bytes) break;
  expect(source.destroyed).toBe(true);
});
