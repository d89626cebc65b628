import { it } from 'vitest';
import { expectAloneAndInMulti, expectTranscript } from '../transcript.testing.ts';

it('counts from zero, and adds fractions in decimal', () =>
  expectAloneAndInMulti(`
    INCR n => 1
    INCRBY n 10 => 11
    DECR n => 10
    DECRBY n 12 => -2
    INCRBYFLOAT f 0.1 => "0.1"
    INCRBYFLOAT f 0.2 => "0.3"
    INCRBYFLOAT f -1.3e0 => "-1"
    SET odd +.5
    INCRBYFLOAT odd 1e2 => "100.5"
    MGET n f odd => ["-2" "-1" "100.5"]
  `));

it('counts up to 64 bits, and leaves a number as it is that would pass them', () =>
  expectAloneAndInMulti(`
    INCRBY n 9223372036854775806 => 9223372036854775806
    INCR n => 9223372036854775807
    INCR n => -ERR increment or decrement would overflow
    DECRBY n -9223372036854775808 => -ERR decrement would overflow
    SET beyond 9223372036854775808
    DECR beyond => -ERR value is not an integer or out of range
    MGET n beyond => ["9223372036854775807" "9223372036854775808"]
  `));

it('counts only with numbers', () =>
  expectAloneAndInMulti(`
    MSET text abc half 0.5
    HSET h f 1
    INCR text => -ERR value is not an integer...
    INCR half => -ERR value is not an integer...
    INCR h => -WRONGTYPE...
    INCRBY n 01 => -ERR value is not an integer...
    INCRBYFLOAT text 1 => -ERR value is not a valid float
    INCRBYFLOAT n . => -ERR value is not a valid float
    INCRBYFLOAT n inf => -ERR increment would produce NaN or Infinity
    MGET text half n => ["abc" "0.5" null]
  `));

it('stores the sum of all steps of a transaction', () =>
  expectTranscript(`
    HSET h gone 7
    MULTI
    SET n 10
    INCRBYFLOAT n 0.5
    INCRBYFLOAT n 2
    HSET h set 10
    HINCRBY h set 1
    HINCRBY h set 2
    HDEL h gone
    HINCRBY h gone 1
    EXEC
    GET n => "12.5"
    HMGET h set gone => ["13" "1"]
  `));
