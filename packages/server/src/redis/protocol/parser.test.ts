import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeCommand } from '../../../../../test/support/redis/resp-client.ts';
import { CommandParser, ProtocolError } from './parser.ts';

const LIMITS = {
  valueBytesMax: 300,
  argumentsMax: 20,
  commandBytesMax: 700,
  skippedBytesMax: 10_000,
  lineBytesMax: 200,
};

/** The commands and errors in the input, if it is cut into pieces of these lengths. */
function parsed(input: string, lengths: readonly number[] = [input.length], isLoggedIn = true) {
  const parser = new CommandParser(LIMITS);
  const found: (readonly string[] | string)[] = [];
  let heldBytes = 0;
  try {
    for (let at = 0, turn = 0; at < input.length; turn++) {
      const length = lengths[turn % lengths.length] as number;
      parser.push(input.slice(at, at + length));
      at += length;
      for (let next = parser.next(isLoggedIn); next; next = parser.next(isLoggedIn))
        if (next instanceof Error || next.length > 0) found.push(next instanceof Error ? next.message : next);
      heldBytes = Math.max(heldBytes, parser.heldBytes);
    }
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    found.push(error.message);
  }
  return { found, heldBytes };
}

const bytes = fc.string({ unit: fc.constantFrom('a', '\r', '\n', '*', '$', '1', '\0', '\xff'), maxLength: 30 });
const commands = fc.array(fc.array(bytes, { minLength: 1, maxLength: 6 }), { maxLength: 5 });
const lengths = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1 });

describe('the parser of commands', () => {
  it('reads any bytes, wherever the input is cut', async () => {
    await fc.assert(
      fc.property(commands, lengths, (sent, cuts) => {
        expect(parsed(sent.map(encodeCommand).join(''), cuts).found).toEqual(sent);
      }),
    );
  });

  it('reads corrupt input in the same way wherever it is cut, and fails only with an error for the client', {
    tags: 'ci',
  }, async () => {
    const piece = fc.oneof(
      fc.constantFrom(
        '*',
        '$',
        '\r\n',
        '\n',
        '-1',
        '0',
        '2',
        '400',
        '99999999999',
        ' ',
        '"',
        "'",
        '\\',
        '\x16',
        'x'.repeat(150),
      ),
      fc.array(bytes, { maxLength: 3 }).map(encodeCommand),
    );
    const input = fc.array(piece, { maxLength: 30, size: 'max' }).map((pieces) => pieces.join(''));
    await fc.assert(
      fc.property(input, lengths, (text, cuts) => {
        expect(parsed(text, cuts).found).toEqual(parsed(text).found);
      }),
      { numRuns: 3_000 },
    );
  });

  it('reads commands as people type them', () => {
    expect(parsed('\r\nPING\n  set "a b" \'it\\\'s\' "\\x41\\n" ""\r\n').found).toEqual([
      ['PING'],
      ['set', 'a b', "it's", 'A\n', ''],
    ]);
  });

  it.each([
    ['*21\r\n', 'invalid multibulk length'],
    ['*-5\r\n', 'invalid multibulk length'],
    [`*${'0'.repeat(40)}`, 'invalid multibulk length'],
    ['*1\r\n$10001\r\n', 'invalid bulk length'],
    ['*1\r\n$-1\r\n', 'invalid bulk length'],
    ['*1\r\n*1\r\n*1\r\n', "expected '$', got '*'"],
    ['*1\r\n$1\r\nab\r\n', 'does not end at its declared length'],
    ['x'.repeat(201), 'too big inline request'],
    ['set "a\r\n', 'unbalanced quotes'],
    ['POST / HTTP/1.1\r\nflushall\r\n', 'not HTTP'],
    ['\x16\x03\x01', 'does not accept TLS'],
  ])('ends at %j', (input, cause) => {
    expect(parsed(input).found).toEqual([expect.stringContaining(cause)]);
  });

  it('skips a command that is too large without keeping it, and goes on behind it', () => {
    const [large, fitting] = ['v'.repeat(9_000), 'v'.repeat(300)];
    const input = [['set', 'a', large, 'nx'], ['mset', fitting, fitting, fitting], ['ping']]
      .map(encodeCommand)
      .join('');
    const { found, heldBytes } = parsed(input, [50]);
    expect(found).toEqual([
      expect.stringContaining('A value may have at most 300'),
      expect.stringContaining('A command may have at most 700'),
      ['ping'],
    ]);
    expect(heldBytes).toBeLessThan(1_500);
  });

  it('takes only short commands before a login', () => {
    expect(parsed(encodeCommand(['set', 'a', 'v'.repeat(250)]), [7], false).found).toEqual([
      'NOAUTH Authentication required.',
    ]);
  });
});
