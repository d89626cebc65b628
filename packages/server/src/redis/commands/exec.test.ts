import { it } from 'vitest';
import { expectTranscript } from '../transcript.testing.ts';

it('runs a transaction only if it was begun, and neither discarded nor spoilt', () =>
  expectTranscript(`
    EXEC => -ERR EXEC without MULTI
    MULTI
    INCR n => +QUEUED
    DISCARD => +OK
    MULTI
    INCR n
    SELECT 1 => -UNSUPPORTED...
    EXEC => -EXECABORT...
    MULTI
    INCR n
    MSET a 1 \xff 2 => -INVALID_KEY...
    EXEC now => -ERR wrong number of arguments...
    MULTI => +OK
    INCR n
    MULTI => -ERR MULTI calls can not be nested
    WATCH n => -ERR WATCH inside MULTI is not allowed
    EXEC => [1]
  `));

it('watches a key from its first WATCH until EXEC or UNWATCH', () =>
  expectTranscript(`
    WATCH k
    SET k changed
    WATCH k
    MULTI
    EXEC => null
    MULTI
    EXEC => []
    WATCH k
    SET k again
    UNWATCH
    MULTI
    EXEC => []
  `));

it('runs nothing that its WATCH cannot guard', () =>
  expectTranscript(`
    SET k v
    WATCH k
    MULTI
    FLUSHDB
    EXEC => -EXECABORT...
    GET k => "v"
    WATCH k
    SELECT 1
    MULTI
    SET k v
    EXEC => -EXECABORT...
    WATCH k
    SELECT 0
    WATCH other => -UNSUPPORTED...
  `));
