import { describe, expect, it } from 'vitest';
import { Interpreter, NO_INSTRUCTION_LIMIT } from './interpreter.ts';

const interpreter = new Interpreter();
const REPLIES: Readonly<Record<string, string>> = {
  fail: '-WRONGTYPE no\r\n',
  none: '_\r\n',
  map: '%1\r\n+a\r\n:1\r\n',
};

/** Returns the reply with spaces for its line breaks. Unknown commands reply with their arguments. */
function replyTo(source: string, protocol: 2 | 3): string {
  const end = interpreter.run(
    { sha: source, source, keys: [], args: [], protocol, seed: 1, replyBytesMax: 1e6, isOnlyCompiled: false },
    {
      instructionsMax: NO_INSTRUCTION_LIMIT,
      call: ([name = '', ...args]) => REPLIES[name] ?? `+${args.join(' ')}\r\n`,
      clockMs: () => 0,
      onError: () => undefined,
    },
  );
  return end.kind === 'replied' ? end.reply.replaceAll('\r\n', ' ').trimEnd() : end.kind;
}

describe('Lua, where the library alone differs from Valkey', () => {
  it.each([
    ['return 1, 2', ':1'],
    ['return { -2.9, 2^53, 0/0, true, false, nil, 1 }', '*5 :-2 :9007199254740992 :-9223372036854775808 :1 $-1'],
    [`return redis.call('echo', 1e15, 0.1, 1/3, 1e-7)`, '+1000000000000000 0.1 0.3333333333333333 1e-7'],
    [
      `return { ok = ('%d %5d %x %012X'):format(2^40, -3, -1, 2^40 + 10) }`,
      '+1099511627776    -3 ffffffffffffffff 01000000000A',
    ],
    [`return tonumber('ffffffffff', 16)`, ':1099511627775'],
    [`return struct.pack('>L', 2^40)`, '$8 \0\0\x01\0\0\0\0\0'],
    [`return { struct.unpack('<Bi8s', struct.pack('<Bi8s', 1, -2^40 - 1, 'a')) }`, '*4 :1 :-1099511627777 $1 a :12'],
    [`return { pcall(redis.call, 'fail') }`, '*2 $-1 $12 WRONGTYPE no'],
    [`\n\nredis.call('fail')`, '-WRONGTYPE no script: on @user_script:3.'],
    [`\nreturn redis.call('fail')`, '-WRONGTYPE no script: on @user_script:2.'],
    [`error({ err = 'MY own' })`, '-MY own script: on @user_script:1.'],
    [`return redis.pcall('echo', {})`, '-ERR Command arguments must be strings or integers'],
    [`return { redis.error_reply('no'), { ok = 'a\\r\\nb' } }`, '*2 -ERR no +a  b'],
    [`redis.setresp(3) return redis.call('none') == nil`, ':1'],
    ['local ring = {} ring[1] = ring return ring', '-ERR reached lua stack limit'],
    ['redis.call = nil', '-ERR user_script:1: Attempt to modify a readonly table script: on @user_script:1.'],
  ])('replies "%s"', (source, reply) => expect(replyTo(source, 2)).toBe(reply));

  it.each([
    ['return { { double = 0.1 }, { set = { a = 1 } } }', '*2 $3 0.1 *1 $1 a', '*2 ,0.1 ~1 $1 a'],
    [`redis.setresp(3) return { false, redis.call('map') }`, '*2 :0 *2 +a :1', '*2 #f %1 +a :1'],
    [`return { verbatim_string = { format = 'txt', string = 'a' } }`, '$1 a', '=5 txt:a'],
  ])('replies "%s" in both versions of RESP', (source, ...replies) =>
    expect([replyTo(source, 2), replyTo(source, 3)]).toEqual(replies),
  );
});
