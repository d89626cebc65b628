import { expect, it } from 'vitest';
import { rejectUnsupportedBinary } from './foreign-files.ts';

it.each([
  ['a PostgreSQL dump', 'PGDMP', '\x01\x0e\0'],
  ['a Parquet file', 'PAR1', '\x15\0'],
  ['an ORC file', 'ORC', '\x11\0'],
  ['an Arrow file', 'ARROW1', '\0\0'],
  ['a Redis dump', 'REDIS0', '011\xfa'],
  ['compressed with bzip2', 'BZh', '91AY&SY'],
])('rejects what is %s, but not a text that begins with %s too', (what, start, binary) => {
  const check = (rest: string) => rejectUnsupportedBinary(Buffer.from(start + rest, 'latin1'), 'data');
  expect(() => check(binary)).toThrow(`data is ${what}`);
  expect(() => check(',name\n1,tea\n')).not.toThrow();
});
