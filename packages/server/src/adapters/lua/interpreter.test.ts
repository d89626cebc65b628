import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { Script } from '../../ports/scripts.ts';
import { Interpreter, NO_INSTRUCTION_LIMIT } from './interpreter.ts';

const interpreter = new Interpreter();

function run(source: string, more: Partial<Script> = {}) {
  const script = { sha: source, source, keys: [], args: [], seed: 1, replyBytesMax: 100, isOnlyCompiled: false };
  const around = {
    instructionsMax: NO_INSTRUCTION_LIMIT,
    call: () => expect.unreachable(),
    clockMs: () => 0,
    onError() {},
  };
  return interpreter.run({ ...script, protocol: 2, ...more }, around);
}

describe('a script', () => {
  it('logs ten messages of 1 KiB at most, and none of an earlier script', () => {
    const flood = run(`for at = 1, 11 do redis.log(redis.LOG_WARNING, ('x'):rep(1025)) end`);
    expect(flood).toMatchObject({ logged: Array(10).fill('x'.repeat(1_024)) });
    expect(run('return 1')).toMatchObject({ logged: [] });
  });

  it('sends no command while it is only loaded', () => {
    expect(run(`redis.call('del', 'a')`, { isOnlyCompiled: true })).toMatchObject({ kind: 'replied', reply: '' });
  });

  it('hashes the bytes of a string', () => {
    const sha = createHash('sha1').update(Buffer.of(255)).digest('hex');
    expect(run(String.raw`return redis.sha1hex('\255')`)).toMatchObject({ reply: `$40\r\n${sha}\r\n` });
  });

  it('is stopped when it needs more memory than there is', () => {
    expect(run(`local part = ('x'):rep(2^20) return ${Array(64).fill('part').join(' .. ')}`)).toEqual({
      kind: 'stopped',
      limit: 'memory',
    });
  });
});
