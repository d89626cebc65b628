import { it } from 'vitest';
import { expectAloneAndInMulti } from '../transcript.testing.ts';

it('adds, finds and removes members', () =>
  expectAloneAndInMulti(`
    SADD s 1 2 2 3 => 3
    SADD s 3 => 0
    SREM s 3 4 => 1
    SMEMBERS s => ["1" "2"]
    SCARD s => 2
    SISMEMBER s 1 => 1
    SMISMEMBER s 3 2 => [0 1]
    SSCAN s 0 MATCH 2 => ["0" ["2"]]
    SSCAN s 0 NOVALUES => -ERR ...
    HGET s 1 => -WRONGTYPE...
  `));

it('draws as many members as were asked for, and removes them only with SPOP', () =>
  expectAloneAndInMulti(`
    SADD s a
    SRANDMEMBER s => "a"
    SRANDMEMBER s 2 => ["a"]
    SRANDMEMBER s -2 => ["a" "a"]
    SPOP s 0 => []
    SPOP s -1 => -ERR value is out of range, must be positive
    SPOP s 1 1 => -ERR syntax error
    SPOP s => "a"
    SPOP s => null
    SRANDMEMBER s -2 => []
    SADD s a b c d e f g h i j k l m n o p
    SPOP s
    SPOP s 14
    SCARD s => 1
  `));
