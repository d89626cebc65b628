import { Readable } from 'node:stream';
import { zstdCompressSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { readJsonLineRows } from './formats/json-rows.ts';
import { readRows } from './formats/read-rows.ts';
import { ROW_LENGTH_MAX } from './lines.ts';

const row = (key: string) => `{"key":"${key}","value":1}`;
const rowsIn = (...pieces: readonly string[]) =>
  Readable.from(readJsonLineRows(Readable.from(pieces), '', {})).toArray();

it('counts a line end of Windows once, also if the stream is split in it', async () => {
  expect(await rowsIn(`${row('a')}\r`, '', `\n${row('b')}`)).toMatchObject([{ line: 1 }, { line: 2 }]);
});

it('drops a row that is too long, and goes on with the next', async () => {
  const longest = new Array<string>(64).fill('x'.repeat(ROW_LENGTH_MAX / 64));
  const problems = (await rowsIn(...longest, `x\n${row('a')}`)).map(({ problem }) => problem);
  expect(problems).toEqual([expect.stringContaining('too long'), undefined]);
});

it('reads the rows of all frames of zstd', async () => {
  const content = Readable.from([Buffer.concat(['a', 'b'].map((key) => zstdCompressSync(`${row(key)}\n`)))]);
  const { rows } = await readRows({ name: 'in', content }, {});
  expect(await Readable.from(rows).toArray()).toMatchObject([{ key: 'a' }, { key: 'b' }]);
});
