import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { NO_SEQUENCE } from '@meridian/core/base/ids';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { CACHE_TTL_MS, cacheKey, describeCache, row, STORE } from '../../../../../test/conformance/cache.ts';
import { RespClient } from '../../../../../test/support/redis/resp-client.ts';
import { parseRedisUrl } from '../../config/redis-url.ts';
import { inThreadLua } from '../lua/in-thread-lua.testing.ts';
import { systemClock } from '../system/system-clock.ts';
import { systemRandom } from '../system/system-random.ts';
import { RedisCache, type RedisCacheOptions } from './redis-cache.ts';
import { standaloneOptions } from './redis-connection.ts';

const bulk = (text: string | undefined) => (text === undefined ? '$-1\r\n' : `$${text.length}\r\n${text}\r\n`);

/** Runs the real scripts of the cache in Meridian's own Lua, over a map. The long runs repeat the suite on a real Redis. */
async function startServer() {
  const values = new Map<string, { readonly text: string; readonly ttlMs: number }>();
  /** Errors by the name of the command that gets them. */
  const rejections = new Map<string, string>();
  const call = ([name = '', key = '', ...more]: readonly string[]): string => {
    if (name === 'EVALSHA') return '-NOSCRIPT No matching script.\r\n';
    if (rejections.has(name)) return `-${rejections.get(name)}\r\n`;
    if (name === 'GET') return bulk(values.get(key)?.text);
    if (name === 'GETRANGE') return bulk(values.get(key)?.text.slice(Number(more[0]), Number(more[1]) + 1) ?? '');
    if (name === 'SET') values.set(key, { text: more[0] ?? '', ttlMs: Number(more[2]) });
    if (name === 'DEL' || name === 'UNLINK') for (const one of [key, ...more]) values.delete(one);
    return '+OK\r\n';
  };
  const evaluate = async ([, source = '', count, ...args]: readonly string[]): Promise<string> => {
    const script = { sha: source, source, keys: args.splice(0, Number(count)), args, seed: 1, isOnlyCompiled: false };
    const host = { owner: {}, namespace: undefined, msMax: 0, call };
    const end = await inThreadLua.run({ ...script, protocol: 2, replyBytesMax: 1e8 }, host);
    return end.kind === 'replied' ? end.reply : `-ERR ${end.kind}\r\n`;
  };
  const serve = async (client: RespClient): Promise<void> => {
    for (let words = await client.reply(); Array.isArray(words); words = await client.reply())
      client.socket.write(await (words[0] === 'EVAL' ? evaluate : call)(words as string[]), 'latin1');
  };
  const server = createServer({ noDelay: true }, (socket) => void serve(new RespClient(socket))).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const settings = parseRedisUrl(`redis://127.0.0.1:${(server.address() as AddressInfo).port}`);
  return {
    values,
    rejections,
    connect: async (more: Partial<RedisCacheOptions> = {}) => {
      const cache = new RedisCache({
        ...settings,
        ttlMs: CACHE_TTL_MS,
        clock: systemClock,
        random: systemRandom,
        ...more,
      });
      await expect.poll(() => cache.probe(), { interval: 1 }).toBeUndefined();
      return cache;
    },
    flushAll: async () => values.clear(),
    passTtl: async () => {
      for (const [key, { ttlMs }] of values) if (ttlMs <= CACHE_TTL_MS) values.delete(key);
    },
    dispose: async () => {
      values.clear();
      rejections.clear();
    },
    close: () => void server.close(),
  };
}

// All tests share it, because the library builds its classes anew for each address.
let server: Awaited<ReturnType<typeof startServer>>;
beforeAll(async () => {
  server = await startServer();
});
afterAll(() => server.close());

describeCache('the adapter for Redis', async () => server);

describe('a cache in Redis', () => {
  const key = cacheKey('a');

  async function filled() {
    const cache = await server.connect({ prefix: 'shop:' });
    onTestFinished(() => cache.close().then(server.dispose));
    const look = async () => (await cache.lookup(STORE, NO_SEQUENCE, [key]))[0];
    await cache.fill(STORE, [{ key, entry: row(1), lease: (await look())?.lease }]);
    return { ...server, cache, look };
  }

  it('begins all its keys with its prefix', async () => {
    expect(new Set([...(await filled()).values.keys()].map((name) => name.slice(0, 5)))).toEqual(new Set(['shop:']));
  });

  it('drops an outdated entry if a full server rejects the new one', async () => {
    const { cache, rejections, look } = await filled();
    rejections.set('SET', 'OOM command not allowed');
    expect([await cache.write(STORE, [{ key, entry: row(2) }]), await look()]).toEqual([['dropped'], {}]);
  });

  it('misses a key of another program, and reports other errors by their first word only', async () => {
    const { rejections, look } = await filled();
    rejections.set('GET', 'WRONGTYPE not a string');
    expect(await look()).toEqual({});
    rejections.set('GET', 'NOPERM for the key secret');
    await expect(look()).rejects.toThrow(/^NOPERM$/);
  });

  it('is reached with the login, the database and the TLS of its URL', () => {
    const servers = { ...parseRedisUrl('rediss://app:secret@cache.example:7000/3'), tls: { ca: 'root' } };
    const socket = { port: 7000, tls: true, ca: 'root', servername: 'cache.example' };
    expect(standaloneOptions(servers)).toMatchObject({ username: 'app', password: 'secret', database: 3, socket });
  });
});
