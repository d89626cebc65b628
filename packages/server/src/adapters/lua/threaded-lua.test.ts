// @module-tag ci

import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Script, ScriptEngine, ScriptHost } from '../../ports/scripts.ts';
import { inThreadLua } from './in-thread-lua.testing.ts';
import { LONG_THREADS_MAX } from './long-runs.ts';
import { ThreadedLua } from './threaded-lua.ts';

const threaded = new ThreadedLua();
afterAll(() => threaded.close());

/** Returns the reply in RESP, or why there is none. */
async function run(engine: ScriptEngine, source: string, given: Partial<ScriptHost & Script> = {}): Promise<string> {
  const { owner = {}, namespace, msMax = 60_000, call = () => ':1\r\n', ...rest } = given;
  const script = { sha: source, source, keys: [], args: [], seed: 1, replyBytesMax: 1e6, isOnlyCompiled: false };
  const end = await engine.run({ ...script, protocol: 2, ...rest }, { owner, namespace, msMax, call });
  return end.kind === 'replied' ? end.reply : end.kind === 'stopped' ? end.limit : end.message;
}

describe.each([
  ['in threads', threaded],
  ['in the same thread', inThreadLua],
])('Lua %s', (_where, engine) => {
  it.each([
    ['dLc0', "7, 3, 'abc'", '7 abc 20'],
    ['>Lc0Lc0H', "0, '', 2, 'ab', 258", ' ab 258 21'],
    ['Bc0', "2, 'ab'", 'ab 4'],
    ['>I4i2', '2^32 + 5, -2', '5 -2 7'],
  ])('packs and unpacks the struct %s', async (layout, values, read) => {
    const source = `return { ok = table.concat({ struct.unpack('${layout}', struct.pack('${layout}', ${values})) }, ' ') }`;
    expect(await run(engine, source)).toBe(`+${read}\r\n`);
  });

  it.each([1, 9, 10, 30])('sends each of %i commands once, and in order', async (count) => {
    const sent: string[] = [];
    const call = ([, at = '']: readonly string[]) => {
      const reply = `:${sent.push(at)}\r\n`;
      return sent.length % 3 === 0 ? Promise.resolve(reply) : reply;
    };
    const source = `local sum = 0 for at = 1, ${count} do sum = sum + redis.call('x', at) end return sum`;
    expect(await run(engine, source, { call })).toBe(`:${(count * (count + 1)) / 2}\r\n`);
    expect(sent).toEqual(Array.from({ length: count }, (_none, at) => `${at + 1}`));
  });

  it.each([
    [':1\r\n', 'SET'],
    [':2\r\n', 'GET'],
  ])('sends only the commands that follow from the true reply %j', async (count, then) => {
    const sent: string[] = [];
    const call = ([name = '']: readonly string[]) => (sent.push(name) === 1 ? count : '+true\r\n');
    const source = `return redis.call(redis.call('INCR') == 1 and 'SET' or 'GET')`;
    expect(await run(engine, source, { call })).toBe('+true\r\n');
    expect(sent).toEqual(['INCR', then]);
  });

  it('draws the same numbers and addresses when a script begins again', async () => {
    let sent = '';
    const call = ([, word = '']: readonly string[]) => {
      sent = word;
      return Promise.resolve(':1\r\n');
    };
    const source = `local drawn = math.random(1e9) .. tostring({}) redis.call('x', drawn) pcall(error) return { ok = drawn }`;
    expect(await run(engine, source, { call })).toBe(`+${sent}\r\n`);
    expect(await run(engine, source, { seed: 2 })).not.toBe(`+${sent}\r\n`);
  });

  it.each(['', 'pcall(error)'])('lets no script catch what its host throws, after "%s"', async (before) => {
    const failure = new Error('the key was not read');
    const running = run(engine, `${before} while true do pcall(redis.pcall, 'x') end`, {
      call: () => Promise.reject(failure),
    });
    await expect(running).rejects.toBe(failure);
    expect(await run(engine, `${before} return redis.call('x')`)).toBe(':1\r\n');
  });

  it('passes no state from one script to the next', async () => {
    const third = 'return cjson.encode(1 / 3)';
    expect(await run(engine, `cjson.encode_number_precision(2) redis.setresp(3) ${third}`)).toBe('$4\r\n0.33\r\n');
    expect(await run(engine, third)).toBe('$16\r\n0.33333333333333\r\n');
    expect(await run(engine, 'return false')).toBe('$-1\r\n');
  });

  it.each([
    ['memory', `local text = 'x' while true do pcall(function() text = text .. text end) end`],
    ['stack', `return string.find(string.rep('a', 3e5), string.rep('a?', 3e5))`],
    ['reply', `return string.rep('x', 1e6)`],
  ])('stops a script at the limit on its %s, and runs the next one', async (limit, source) => {
    expect(await run(engine, source)).toBe(limit);
    expect(await run(engine, 'pcall(error) return 1')).toBe(':1\r\n');
  });

  it('has room on the stack of C for the deepest recursion that Lua allows', async () => {
    const source = `local function deeper() string.gsub('a', 'a', deeper) end return { select(2, pcall(deeper)), 1.5 .. '' }`;
    expect(await run(engine, source)).toBe('*2\r\n$16\r\nC stack overflow\r\n$3\r\n1.5\r\n');
  });
});

describe('Lua in threads', () => {
  const PATTERN = `string.find(string.rep('a', 200), string.rep('a-', 20) .. 'b')`;

  it.each(['while true do pcall(function() while true do end end) end', PATTERN])('ends "%s"', async (source) => {
    const ends = await Promise.all([run(threaded, source, { msMax: 20 }), run(threaded, 'return 1')]);
    expect(ends).toEqual(['time', ':1\r\n']);
  });

  it('runs the scripts of others while one owner has many that do not end', async () => {
    const [engine, owner] = [new ThreadedLua(), {}];
    const stuck = Array.from({ length: 2 * LONG_THREADS_MAX }, () => run(engine, PATTERN, { owner }));
    expect(await run(engine, 'return 1')).toBe(':1\r\n');
    expect(await run(engine, 'pcall(error) return 2')).toBe(':2\r\n');
    await engine.close();
    expect(new Set(await Promise.all(stuck))).toEqual(new Set(['busy']));
  });

  it('has a thread for a namespace while the clients of another hold all', async () => {
    const [engine, reply] = [new ThreadedLua(), Promise.withResolvers<string>()];
    const call = vi.fn(() => reply.promise);
    const long = "for _ = 1, 1e5 do end return redis.call('x')";
    const held = Array.from({ length: 2 * LONG_THREADS_MAX }, () => run(engine, long, { namespace: 'busy', call }));
    await expect.poll(() => call.mock.calls.length).toBe(LONG_THREADS_MAX);
    expect(await run(engine, long, { namespace: 'quiet' })).toBe(':1\r\n');
    reply.resolve(':2\r\n');
    expect(new Set(await Promise.all(held))).toEqual(new Set([':2\r\n']));
    await engine.close();
  });

  it('lets a script go ahead of the many slow ones of another owner', async () => {
    const [engine, owner] = [new ThreadedLua(), {}];
    const source = `string.find(string.rep('a', 150), 'a-a-b') return 1`;
    const slow = Array.from({ length: 100 }, () => run(engine, source, { owner }));
    expect(await Promise.race([slow.at(-1), run(engine, 'return 2')])).toBe(':2\r\n');
    await engine.close();
  });

  it('rejects a script that finds no thread in time', async () => {
    const [owner, began, reply] = [{}, Promise.withResolvers<void>(), Promise.withResolvers<string>()];
    const call = () => {
      began.resolve();
      return reply.promise;
    };
    const first = run(threaded, `pcall(error) return redis.call('x')`, { owner, call });
    await began.promise;
    expect(await run(threaded, 'pcall(error)', { owner, msMax: 1 })).toBe('busy');
    reply.resolve(':1\r\n');
    expect(await first).toBe(':1\r\n');
  });
});

it('goes on waiting for a reply if the signal for the one before comes late', async () => {
  const notify = vi.spyOn(Atomics, 'notify');
  onTestFinished(() => notify.mockRestore());
  const call = async ([name]: readonly string[]) => {
    const replied = notify.mock.lastCall?.[0] as unknown as Int32Array;
    // The second signal finds the thread only if it has gone back to waiting.
    if (name === 'last')
      for (let left = 2; left > 0; left--) await expect.poll(() => Atomics.notify(replied, 0)).toBe(1);
    return ':1\r\n';
  };
  const source = `pcall(error) redis.call('first') return redis.call('last')`;
  expect(await run(threaded, source, { call })).toBe(':1\r\n');
});
