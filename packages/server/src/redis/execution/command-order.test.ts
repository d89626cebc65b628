import { MeridianError } from '@meridian/core/base/errors';
import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { sha256 } from '../../adapters/system/sha256.ts';
import { NotAtomic } from '../../node/service/several-keys.ts';
import { holdWrites, openResp } from '../resp.testing.ts';

const ADMIN = { requestId: 'test', level: 'eventual', timeoutMs: 60_000 } as const;
const beginning = (text: string) => expect.stringMatching(`^${text}`);
const rules: AccessRules = {
  mode: 'enforce',
  tokens: [{ name: 'app', sha256: sha256('app'), roles: ['app'] }],
  roles: new Map([['app', [{ verbs: ['read', 'write'], namespace: 'shop', prefix: 'own' }]]]),
  anonymous: [],
};

describe.each(['eventual', 'strong'] as const)('a pipeline in a namespace of mode %s', (mode) => {
  async function open(opening?: Parameters<typeof openResp>[0]) {
    const opened = await openResp(opening);
    await opened.service.namespaces.put('shop', { mode }, ADMIN);
    const [client, other] = [opened.connect(), opened.connect()];
    for (const one of [client, other]) await one.send('AUTH shop app');
    // On a busy machine, the connection's time slice would end in the middle of a pipeline, and the rest would get a step of its own.
    const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now());
    onTestFinished(() => clock.mockRestore());
    return { ...opened, client, other };
  }

  it('frees no lock before the writes that were sent ahead of that', async () => {
    const { client, other, service } = await open();
    await client.send('SET lock mine');
    const { begun, release } = holdWrites(service);
    const written = client.send('HSET account n 1');
    await expect.poll(() => begun).toEqual(['account']);
    const freed = client.send('DEL lock');
    for (let left = 5; left > 0; left--) expect(await other.send('GET lock')).toBe('mine');
    release();
    expect([await written, await freed]).toEqual([1, 1]);
  });

  it('shares one step among its commands and scripts', async () => {
    const { client, service } = await open();
    const { begun, release } = holdWrites(service);
    const script = ['EVAL', "return redis.call('INCR', KEYS[1])", '1', 'a'];
    const replies = client.pipeline('SET a 1', script, 'HGET a f', 'SADD b x', 'GET a');
    await expect.poll(() => begun).toEqual(['a,b']);
    release();
    expect(await replies).toEqual(['+OK', 2, beginning('-WRONGTYPE'), 1, '2']);
  });

  it('gives the same replies and leaves the same state as its commands one by one, for each pair of them', {
    tags: 'ci',
  }, async () => {
    const { client } = await open();
    const commands = [
      'SET #a 1',
      'MSET #a 2',
      'MSET #a 3 #h 3',
      'MSET #c 4 #d 4',
      'GET #a',
      'DEL #a',
      'DEL #a #c',
      'INCR #c',
      'HSET #h f 1',
    ];
    let count = 0;
    const outcomeOf = async (...pipelines: string[][]) => {
      const [prefix, replies] = [`${count++}`, [] as unknown[]];
      for (const pipeline of [
        ['SET #a old EX 999', 'HSET #h g 0'],
        ...pipelines,
        ['MGET #a #c #d #h', 'PERSIST #a', 'HLEN #h'],
      ])
        replies.push(...(await client.pipeline(...pipeline.map((command) => command.replaceAll('#', prefix)))));
      return replies;
    };
    for (const first of commands)
      for (const second of commands)
        expect(await outcomeOf([first, second]), `${first}; ${second}`).toEqual(await outcomeOf([first], [second]));
  });

  it('leaves no doubt about a read whose step may have been written', async () => {
    const { client, service } = await open();
    service.severalKeys.commit = () => Promise.reject(new MeridianError('OUTCOME_UNKNOWN', 'No answer.'));
    expect(await client.pipeline('SET a 1', 'GET b')).toEqual([beginning('-OUTCOME_UNKNOWN'), beginning('-TRYAGAIN')]);
  });

  it('gives each command its own rejection', async () => {
    const { client } = await open({ rules });
    const [denied, script] = [beginning('-NOPERM'), ['EVAL', "return redis.call('ZCARD', KEYS[1])", '1', 'own1']];
    expect(await client.pipeline('SET own1 1', 'SET other 1', 'SET own2 2')).toEqual(['+OK', denied, '+OK']);
    expect(await client.pipeline('INCR own1', 'DEL own3', 'GET other', script, 'INCR own1')).toEqual([
      2,
      denied,
      denied,
      beginning('-UNSUPPORTED'),
      3,
    ]);
  });

  it('reads and writes different keys in one commit, which needs no second try', async () => {
    const { client, node } = await open();
    await client.pipeline('SET old text', 'SADD set x', 'SET gone 1');
    node.namesOfCalls.length = 0;
    const replies = await client.pipeline(
      'SET a 1',
      'GET old',
      'GET set',
      'DEL gone',
      'GET none',
      'SET a 2',
      'GET old',
    );
    expect(replies).toEqual(['+OK', 'text', beginning('-WRONGTYPE'), 1, null, '+OK', 'text']);
    expect(node.namesOfCalls.filter((name) => /^(?:severalKeys|keyValues)/.test(name))).toEqual(['severalKeys.commit']);
    expect(await client.send('MGET a gone')).toEqual(['2', null]);
  });

  it('counts in the metrics only the rejection that its client gets', async () => {
    const { client, service, node } = await open();
    const counted: string[] = [];
    await node.onCluster(async (cluster) => {
      cluster.simulated.meter = {
        recordOperation: (kind, _level, outcome, _ms, count) =>
          counted.push(...Array(count).fill(`${kind} ${outcome}`)),
      };
      cluster.crash('us-east-1');
      await cluster.start('us-east-1');
      await cluster.settle();
    });
    await service.namespaces.put('shop', { mode, quotaBytes: 20_000 }, ADMIN);
    const sets = Array.from({ length: 10 }, (_none, at) => ['SET', `key${at}`, at === 7 ? 'x'.repeat(30_000) : '1']);
    expect((await client.pipeline(...sets)).filter((reply) => reply !== '+OK')).toEqual([beginning('-OOM')]);
    expect(counted.toSorted()).toEqual(['put QUOTA_EXCEEDED', ...Array(9).fill('put ok')]);
  });

  it('lets no two connections both miss the write of the other', async () => {
    const { client, other } = await open();
    for (let round = 0; round < 20; round++) {
      const [one, two] = await Promise.all([
        client.pipeline(`SET a${round} 1`, `GET b${round}`),
        other.pipeline(`SET b${round} 1`, `GET a${round}`),
      ]);
      expect([one[1], two[1]]).toContain('1');
    }
  });

  it('repeats nothing that may have been written', async () => {
    const { client, service } = await open();
    service.severalKeys.update = () => Promise.reject(new MeridianError('OUTCOME_UNKNOWN', 'No answer.'));
    expect(await client.pipeline('INCR a', 'INCR b')).toEqual(Array(2).fill(beginning('-OUTCOME_UNKNOWN')));
    expect(await client.send('EXISTS a b')).toBe(0);
  });

  it('may have more keys than a transaction', async () => {
    const { client } = await open();
    const keys = Array.from({ length: 400 }, (_none, at) => `key${at}`);
    const replies = await client.pipeline(
      ...keys.map((key) => `SET ${key} ${key}`),
      ...keys.map((key) => `GET ${key}`),
    );
    expect(replies).toEqual([...keys.map(() => '+OK'), ...keys]);
  });
});

it('runs only the commands of one key in order where a step is impossible', async () => {
  const { connect, service } = await openResp();
  const { begun, release } = holdWrites(service);
  service.severalKeys.update = vi.fn().mockRejectedValue(new NotAtomic('placement', 'This store lacks the keys.'));
  const replies = connect().pipeline('SET a 1', 'SET b 2', 'SET a 3', 'GET a', 'PING', 'DBSIZE');
  await expect.poll(() => begun).toEqual(['a', 'b']);
  release(1);
  release();
  await expect.poll(() => begun).toEqual(['a', 'b', 'a']);
  release();
  expect(await replies).toEqual(['+OK', '+OK', '+OK', '3', '+PONG', 2]);
});
