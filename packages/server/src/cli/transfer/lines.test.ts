import { Readable } from 'node:stream';
import { zstdCompressSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { readRows } from './formats/read-rows.ts';
import { ROW_LENGTH_MAX } from './lines.ts';

const row = (key: string) => `{"key":"${key}","value":1}`;
const rowsIn = (...pieces: readonly (string | Buffer)[]) => {
  const read = () => Readable.from(pieces.map((piece) => Buffer.from(piece)));
  return Readable.from(readRows({ name: 'in', read }, {}, async () => {})).toArray();
};

it('counts a line end of Windows once, also if the stream is split in it', async () => {
  expect(await rowsIn(`${row('a')}\r`, '', `\n${row('b')}`)).toMatchObject([{ line: 1 }, { line: 2 }]);
});

it('drops a row that is too long, and goes on with the next', async () => {
  const longest = new Array<string>(64).fill('x'.repeat(ROW_LENGTH_MAX / 64));
  const problems = (await rowsIn(`${row('b')}\n`, ...longest, `x\n${row('a')}`)).map(({ problem }) => problem);
  expect(problems).toEqual([undefined, expect.stringContaining('too long'), undefined]);
});

it('reads the rows of all frames of zstd', async () => {
  const content = Buffer.concat(['a', 'b'].map((key) => zstdCompressSync(`${row(key)}\n`)));
  expect(await rowsIn(content)).toMatchObject([{ key: 'a' }, { key: 'b' }]);
});
