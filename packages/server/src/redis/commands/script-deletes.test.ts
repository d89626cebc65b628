import { MeridianError } from '@meridian/core/base/errors';
import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { describe, expect, it, vi } from 'vitest';
import { sha256 } from '../../adapters/system/sha256.ts';
import { openResp } from '../resp.testing.ts';

const OPTIONS = { requestId: '', level: 'eventual', timeoutMs: 60_000 } as const;
const beginning = (text: string) => expect.stringMatching(`^${text}`);
const evaluate = (source: string): string[] => ['EVAL', source, '0'];
const pagesUpTo = (count: number): string[] => Array.from({ length: count }, (_none, at) => `page:${at}`);
const DELETE_MEMBERS = `
  local count = 0
  for _, key in ipairs(redis.call('SMEMBERS', 'tag')) do count = count + redis.call('DEL', key) end
  redis.call('DEL', 'tag')`;
const INVALIDATE = evaluate(`${DELETE_MEMBERS} return count`);

/** Opens a namespace in which the set `tag` names so many pages, and one that has no value. */
async function openTagged(mode: 'eventual' | 'strong', count: number, value = 'old', rules?: AccessRules) {
  const { connect, service, server } = await openResp(rules && { rules });
  await service.namespaces.put('app', { mode }, OPTIONS);
  const [client, other, pages] = [connect(), connect(), pagesUpTo(count)];
  for (const one of [client, other]) await one.send('AUTH app admins');
  await client.pipeline(...pages.map((key) => ['SET', key, value]), ['SADD', 'tag', 'page:gone', ...pages]);
  return { client, other, service, server };
}

describe('a script that deletes more than a step can hold', () => {
  it.each([
    ['keys', 'eventual', 5_001, 3],
    ['bytes', 'eventual', 20, 1024 * 1024],
    ['keys', 'strong', 120, 3],
    ['bytes', 'strong', 5, 1024 * 1024],
  ] as const)('deletes and counts them: too many %s, %s', { tags: 'ci' }, async (_what, mode, count, bytes) => {
    const { client, server } = await openTagged(mode, count, 'v'.repeat(bytes));
    const replies = await client.pipeline('SET user ada', INVALIDATE, 'SET page:0 new', 'KEYS *');
    expect(replies).toEqual(['+OK', count, '+OK', ['page:0', 'user']]);
    expect(server.frontEnd.memory.canAcquire(server.frontEnd.limits.workingBytesMax)).toBe(true);
  });

  it('sees its own deletes, and keeps what it writes after them', async () => {
    const { client } = await openTagged('strong', 120);
    const script = `${DELETE_MEMBERS}
      redis.call('SET', 'page:1', 'new')
      return { count, redis.call('DEL', 'page:2'), redis.call('EXISTS', 'page:3'), redis.call('KEYS', '*') }`;
    expect(await client.pipeline(evaluate(script), 'KEYS *')).toEqual([[120, 0, 0, ['page:1']], ['page:1']]);
  });

  it('ends although its tag gains a member before each attempt', { tags: 'ci' }, async () => {
    const { client, other, service } = await openTagged('strong', 120);
    const update = service.severalKeys.update.bind(service.severalKeys);
    let added = 0;
    service.severalKeys.update = async (...args) => {
      await other.send(`SET late:${++added} old`);
      await other.send(`SADD tag late:${added}`);
      return update(...args);
    };
    expect([await client.send(INVALIDATE), await client.send('DBSIZE')]).toEqual([120 + added, 0]);
  });

  it('publishes only after its deletes, and says if one has failed', async () => {
    const { client, service } = await openTagged('strong', 120);
    const remove = service.keyValues.delete.bind(service.keyValues);
    const failure = new MeridianError('QUORUM_UNAVAILABLE', 'No majority.');
    const deletes = vi.fn<typeof remove>((...args) =>
      args[1] === 'page:7' ? Promise.reject(failure) : remove(...args),
    );
    const publish = vi.fn(() => 0);
    service.channels.publish = publish;
    service.keyValues.delete = deletes;
    expect(await client.pipeline(evaluate(`redis.call('PUBLISH', 'news', 1) ${DELETE_MEMBERS}`), 'DBSIZE')).toEqual([
      beginning('-OUTCOME_UNKNOWN The script has run, but .*No majority'),
      1,
    ]);
    expect(publish).toHaveBeenCalledOnce();
    expect(publish.mock.invocationCallOrder[0]).toBeGreaterThan(Math.max(...deletes.mock.invocationCallOrder));
  });

  it('writes nothing if it is rejected, or is part of a transaction that must be one step', {
    tags: 'ci',
  }, async () => {
    const rules: AccessRules = {
      mode: 'enforce',
      tokens: [
        { name: 'admin', sha256: sha256('admins'), roles: ['admin'] },
        { name: 'tagger', sha256: sha256('taggers'), roles: ['tagger'] },
      ],
      roles: new Map([
        [
          'tagger',
          [
            { verbs: ['read'], namespace: 'app', prefix: '' },
            { verbs: ['delete'], namespace: 'app', prefix: 'tag' },
            { verbs: ['delete'], namespace: 'app', prefix: 'page:1' },
          ],
        ],
      ]),
      anonymous: [],
    };
    const { client, other } = await openTagged('strong', 120, 'old', rules);
    const reading = evaluate(`for at = 0, 119 do redis.call('GET', 'page:' .. at) end ${DELETE_MEMBERS}`);
    const tooMany = beginning('-VALUE_TOO_LARGE .*at most 100 keys');
    expect(await other.pipeline('AUTH app taggers', INVALIDATE)).toEqual(['+OK', beginning('-NOPERM')]);
    expect(await client.send(evaluate(`${DELETE_MEMBERS} redis.call('FLUSHDB')`))).toEqual(beginning('-UNSUPPORTED'));
    expect(await client.send(reading)).toEqual(tooMany);
    expect((await client.pipeline('MULTI', 'SET a 1', INVALIDATE, 'EXEC')).at(-1)).toEqual(tooMany);
    expect(await client.send('DBSIZE')).toBe(121);
  });
});

describe('a script whose deletes fit into a step', () => {
  it('finds them all in one attempt', { tags: 'ci' }, async () => {
    const { client, service } = await openTagged('eventual', 500);
    const update = service.severalKeys.update.bind(service.severalKeys);
    const keysRead: number[] = [];
    service.severalKeys.update = (...args) => {
      keysRead.push(args[1].read.length);
      return update(...args);
    };
    expect(await client.send(INVALIDATE)).toBe(500);
    expect(keysRead).toEqual([1, 502]);
  });

  it('is atomic, even if it would delete too many keys that are empty', async () => {
    const { client, other } = await openTagged('strong', 2);
    const take = evaluate(`for at = 0, 200 do if redis.call('DEL', 'page:' .. at) == 1 then return at end end`);
    expect(new Set(await Promise.all([client.send(take), other.send(take)]))).toEqual(new Set([0, 1]));
  });
});
