import { it } from 'vitest';
import { expectTranscript } from '../transcript.testing.ts';

it('checks the number of keys, and the first line of a script', () =>
  expectTranscript(`
    EVAL "return {KEYS, ARGV}" 1 "" a => [[""] ["a"]]
    EVAL "return 1" 2 k => -ERR Number of keys can't be greater...
    EVAL "return 1" -1 => -ERR Number of keys can't be negative
    EVAL "#!lua" 0 => -ERR Invalid script shebang
    EVAL "#!js\\nreturn 1" 0 => -ERR Could not find scripting engine 'js'
    EVAL "#!lua fast\\nreturn 1" 0 => -ERR Unknown lua shebang option: fast
    EVAL "#!lua flags=fast\\nreturn 1" 0 => -ERR Unexpected flag in script shebang: fast
    EVAL_RO "#!lua\\nreturn 1" 0 => -ERR Can not execute a script with write flag...
    EVAL_RO "#!lua flags=allow-oom,no-writes\\nreturn 1" 0 => 1
  `));

it('knows a script by its hash until SCRIPT FLUSH', () =>
  expectTranscript(`
    SCRIPT LOAD "return 1" => "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
    SCRIPT LOAD => -ERR wrong number of arguments...
    SCRIPT EXISTS => -ERR wrong number of arguments...
    SCRIPT FLUSH NOW => -ERR SCRIPT FLUSH only support...
    SCRIPT EXISTS E0E1F9FABFC9D4800C877A703B823AC0578FF8DB other => [1 0]
    EVALSHA E0E1F9FABFC9D4800C877A703B823AC0578FF8DB 0 => 1
    SCRIPT FLUSH ASYNC
    EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0 => -NOSCRIPT...
  `));

it('lets a script send only what stays within its step', () =>
  expectTranscript(`
    SET text v
    SADD members m
    EVAL "return redis.pcall('flushall')" 0 => -UNSUPPORTED...
    EVAL "return redis.pcall('watch', 'k')" 0 => -ERR This command is not allowed from script
    EVAL "return redis.pcall('nothing')" 0 => -ERR Unknown command called from script
    EVAL "return redis.pcall('get')" 0 => -ERR Wrong number of args calling command from script
    EVAL_RO "return redis.pcall('publish', 'c', 'm')" 0 => -ERR Write commands are not allowed...
    EVAL "redis.call('sadd', 'added', 'm') return redis.call('scan', 0, 'type', 'set')" 0 => ["0" ["added" "members"]]
  `));

it('ends a script that sends too many commands, or gets a reply that is too long', () =>
  expectTranscript(
    `
      EVAL "for i = 1, 5 do redis.call('incr', 'n') end" 0 => null
      EVAL "for i = 1, 6 do redis.call('incr', 'n') end" 0 => -VALUE_TOO_LARGE...
      GET n => "5"
      SADD s ${'x'.repeat(101)}
      EVAL "redis.pcall('smembers', 's')" 0 => -VALUE_TOO_LARGE...
    `,
    { limits: { argumentsMax: 5, replyBytesMax: 100 } },
  ));
