import { it } from 'vitest';
import { expectAloneAndInMulti, expectTranscript } from '../transcript.testing.ts';

it('combines sets, and stores the result in place of any value', () =>
  expectAloneAndInMulti(`
    SADD a 1 2
    SADD b 2 3
    SUNION a b none => ["1" "2" "3"]
    SUNION a => ["1" "2"]
    SINTER a b => ["2"]
    SDIFF a b => ["1"]
    SDIFF a a => []
    SET to text EX 100
    SINTER a to => -WRONGTYPE...
    SUNIONSTORE to a b => 3
    TTL to => -1
    SDIFFSTORE to to a => 1
    SMEMBERS to => ["3"]
    SINTERSTORE to a none => 0
    EXISTS to => 0
  `));

it('moves only a member that is there, and only into a set', () =>
  expectAloneAndInMulti(`
    SADD from 1 2
    SET text v
    SMOVE none text 1 => 0
    SMOVE from text 3 => -WRONGTYPE...
    SMOVE from to 3 => 0
    SMOVE from from 1 => 1
    SMOVE from to 2 => 1
    SMEMBERS from => ["1"]
    SMEMBERS to => ["2"]
  `));

it('keeps the old value if there is no result to store', () =>
  expectTranscript(
    `
      SADD a 1 2
      SADD b 3
      SUNIONSTORE b a b => -VALUE_TOO_LARGE...
      SUNIONSTORE b => -ERR wrong number of arguments...
      SMEMBERS b => ["3"]
    `,
    { limits: { fieldsMax: 2 } },
  ));
