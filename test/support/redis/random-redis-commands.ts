import * as fc from 'fast-check';

export type Command = readonly string[];

export const KEYS: readonly string[] = ['a', 'b', 'gr\xc3\xb6\xc3\x9fe'];

/**
 * What the capital letters in the forms below stand for. TTLs are long, so that no value expires while a test runs. Fractions are
 * exact in binary, and no value is `-0`: docs/guide/redis.md lists these differences.
 */
const WORDS: Readonly<Record<string, readonly string[]>> = {
  K: KEYS,
  V: ['', 'text', '7', '-1', '1.5', '007', '\xff\r\n', '9223372036854775807', '9223372036854775808'],
  F: ['f', 'g', '\x00'],
  N: ['1', '-3', '0', 'x', '-0', '9007199254740993', '-9223372036854775808', '9223372036854775808'],
  P: ['0', '2', '-1', '-9', '5'],
  D: ['0.25', '-2', '1e2', '.5', 'x', 'inf'],
  T: ['100000', '100000', '0', '-1', 'x'],
  A: ['4000000000', '5000000000', '1'],
  C: ['NX', 'XX'],
  G: ['*', 'a*', '?', '[^a]*', '[a-b]', '*\xc3*', '\\a'],
};

/** The keys `number` and `numbers` get only small numbers, and `one` only one member, so that no reply depends on chance. */
const ON_KEYS = [
  'GET K|SET K V|SET K V|SET K V C|SET K V C GET|SET K V EX T|SET K V EXAT A|SET K V KEEPTTL|SET K V C C|SETNX K V|SETEX K T V',
  'SET K V EX T EX T|SET K V KEEPTTL KEEPTTL|SET K V EX T KEEPTTL|SET K V EX T PXAT A|SET K V GET GET|SET K V EX',
  'GETSET K V|GETDEL K|GETEX K PERSIST|GETEX K EXAT A|GETEX K EX T EX 100000|GETEX K PERSIST PERSIST|GETEX K PERSIST EX T',
  'APPEND K V|STRLEN K|GETRANGE K P P|SETRANGE K P V|INCR K|DECR K|INCRBY K N|DECRBY K N|INCRBYFLOAT number D',
  'EXPIRE K T|EXPIRE K T C|EXPIREAT K A|EXPIREAT K A GT|PEXPIREAT K 3000000000000 LT|PERSIST K|TTL K|TYPE K|DEL K|EXISTS K K',
  'HSET K F V|HSET K F V|HSET K F V F V|HSET K F V F|HMSET K F V|HSETNX K F V|HGET K F|HMGET K F F|HGETALL K|HDEL K F F|HLEN K',
  'HEXISTS K F|HSTRLEN K F|HKEYS K|HVALS K|HINCRBY K F N|HINCRBYFLOAT numbers F D|HSET numbers F D',
  'SADD K F F|SADD K F|SREM K F|SMEMBERS K|SCARD K|SISMEMBER K F|SMISMEMBER K F F|SADD one f|SRANDMEMBER one P|SPOP one|SPOP one P',
  'MGET K K|MSET K V K V|UNLINK K K|RENAME K K|SUNION K K|SINTER K K|SDIFF K K|ECHO V',
  'MSETNX K V K V|RENAMENX K K|COPY K K|COPY K K REPLACE|SMOVE K K F|SUNIONSTORE K K K|SINTERSTORE K K K|SDIFFSTORE K K K',
].join('|');
const ON_ALL_KEYS = 'KEYS G|DBSIZE|GET';

function commandOf(forms: string): fc.Arbitrary<Command> {
  const wordOf = (word: string) => fc.constantFrom(...(WORDS[word] ?? [word]));
  return fc.oneof(...forms.split('|').map((form) => fc.tuple(...form.split(' ').map(wordOf))));
}

const several = (forms: string, minLength: number, maxLength: number): fc.Arbitrary<readonly Command[]> =>
  fc.array(commandOf(forms), { minLength, maxLength, size: 'max' });

export const pipelines = several(`${ON_KEYS}|${ON_ALL_KEYS}`, 10, 40);

/** Commands that leave some values behind, and commands to run on them in one step. */
export const steps = fc.record({ before: several(ON_KEYS, 4, 10), together: several(ON_KEYS, 1, 20) });

/** These can write a key without changing it, which only Meridian's `WATCH` notices. docs/guide/redis.md lists that. */
const WRITES_ALWAYS = /^(?:SADD|SMOVE|INCR|DECR)/;
const BESIDE_WATCH = ON_KEYS.split('|').filter((form) => !WRITES_ALWAYS.test(form));

/** The keys of `WATCH`, and what happens between that and `MULTI`. */
export const watches = fc.record({
  keys: fc.subarray([...KEYS]),
  meanwhile: several([...BESIDE_WATCH, 'UNWATCH'].join('|'), 0, 2),
});

/** The keys that a script names, which need not be all that it uses, and whether the error of a command ends it. */
export const scripts = fc.record({ keys: fc.subarray([...KEYS]), call: fc.constantFrom('redis.call', 'redis.pcall') });
