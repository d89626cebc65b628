import { it } from 'vitest';
import { expectAloneAndInMulti, expectTranscript } from '../transcript.testing.ts';

it('sets, reads and removes fields, and the hash ends with its last one', () =>
  expectAloneAndInMulti(`
    HSET h a 1 b 2 => 2
    HSET h b two c 3 => 1
    HSETNX h a other => 0
    HSETNX h d 4 => 1
    HMSET h a one => +OK
    HDEL h c c d none => 2
    HGET h a => "one"
    HMGET h b c => ["two" null]
    HGETALL h => ["a" "one" "b" "two"]
    HKEYS h => ["a" "b"]
    HVALS h => ["one" "two"]
    HLEN h => 2
    HEXISTS h a => 1
    HEXISTS h c => 0
    HSTRLEN h a => 3
    HSTRLEN h c => 0
    HSCAN h 0 MATCH b* => ["0" ["b" "two"]]
    HSCAN h 0 NOVALUES => ["0" ["a" "b"]]
    HDEL h a b => 2
    TYPE h => +none
  `));

it('counts in fields that have a number', () =>
  expectAloneAndInMulti(`
    HSET h text abc most 9223372036854775807
    HINCRBY h n 5 => 5
    HINCRBYFLOAT h n -0.5 => "4.5"
    HINCRBY h n 1 => -ERR hash value is not an integer
    HINCRBY h most 1 => -ERR increment or decrement would overflow
    HINCRBYFLOAT h text 1 => -ERR hash value is not a float
    HINCRBYFLOAT h n inf => -ERR value is NaN or Infinity
    HGET h n => "4.5"
  `));

it('keeps no field of a hash that a transaction deletes and makes anew', () =>
  expectTranscript(`
    HSET h old 1
    MULTI
    DEL h
    HSET h new 2
    EXEC
    HGETALL h => ["new" "2"]
  `));

it('changes the fields of a full hash, but adds none', () =>
  expectTranscript(
    `
      HSET h a 1 b 1 b 2 => 2
      HSET h a 3 => 0
      HSET h a 4 c 4 => -VALUE_TOO_LARGE...
      HINCRBY h c 1 => -VALUE_TOO_LARGE...
      HINCRBYFLOAT h c 1 => -VALUE_TOO_LARGE...
      HGETALL h => ["a" "3" "b" "2"]
    `,
    { limits: { fieldsMax: 2 } },
  ));

it('counts only the growth of a hash against the limit on values', () =>
  expectTranscript(
    `
      HSET h a ${'x'.repeat(60)} => 1
      HSET h a ${'y'.repeat(70)} => 0
      HSET h b ${'z'.repeat(40)} => -VALUE_TOO_LARGE...
    `,
    { limits: { valueBytesMax: 100 } },
  ));
