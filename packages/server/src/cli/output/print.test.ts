import { PassThrough } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { PLAIN } from '../fixtures.testing.ts';
import { print } from './print.ts';
import { formatKey, quoteForShell } from './printable.ts';
import { readableBytes, readableValue } from './readable-value.ts';
import { styleFor } from './style.ts';
import { table } from './table.ts';

it.each(['resume', 'destroy'] as const)('waits for a slow reader until it calls %s', async (call) => {
  const output = new PassThrough({ highWaterMark: 1 });
  const printed = print(output, 'text');
  expect(await Promise.race([printed, nextTurn('waiting')])).toBe('waiting');
  output[call]();
  await printed;
  expect(output.listenerCount('drain')).toBe(0);
});

it.each([
  [true, {}, true],
  [true, { NO_COLOR: '1' }, false],
  [true, { TERM: 'dumb' }, false],
  [false, { FORCE_COLOR: '0' }, false],
])('on a terminal (%s) with %j, uses colours: %s', (isTTY, env, hasColours) => {
  expect(styleFor(Object.assign(new PassThrough(), { isTTY }), env)('red', 'a') !== 'a').toBe(hasColours);
});

it('quotes what a shell would interpret in a suggested command', () => {
  expect(['a/b.c', '', '$a', "it's"].map(quoteForShell)).toEqual(['a/b.c', "''", "'$a'", String.raw`'it'\''s'`]);
});

it('shows stored text without control characters, and only describes other bytes', () => {
  expect(readableBytes(Buffer.from('a\u001b\n'), 'text/plain')).toBe('a\ufffd');
  expect(readableBytes(Buffer.from('ab'), 'image/png')).toContain('<2 B of image/png');
});

it('keeps a key on one line, and tells the true size of bytes', () => {
  expect(['a b', 'a\nb', 'a\tb'].map(formatKey)).toEqual(['a b', '"a\\nb"', '"a\\tb"']);
  const bytes = { value: 'AA==', encoding: 'base64', contentType: 'image/png', region: null, time: '' } as const;
  expect(readableValue(bytes)).toContain('<1 B of');
});

it('aligns cells that have colours, or characters of several code units', () => {
  const red = '\u001b[31m𝑥\u001b[39m';
  expect(table([{ title: 'KEY', align: 'right' }], [[red]], PLAIN)).toEqual(['KEY', `  ${red}`]);
});
