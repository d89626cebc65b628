import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import type { Verb } from '@meridian/core/cluster/access/grants';
import { TRANSACTION_KEYS_MAX } from '@meridian/core/consensus/transactions/transaction';
import { describe, expect, it, vi } from 'vitest';
import { NEAREST_HOLDER } from '../../../../test/shapes/shapes.ts';
import { sha256 } from '../adapters/system/sha256.ts';
import { optionsOf } from '../node/cluster.testing.ts';
import { openResp } from './resp.testing.ts';

const ROLES = new Map<string, readonly Verb[]>([
  ['keeper', ['read', 'write']],
  ['sender', ['write']],
  ['eraser', ['write', 'delete']],
]);
const rules: AccessRules = {
  mode: 'enforce',
  tokens: [...ROLES.keys()].map((name) => ({ name, sha256: sha256(name), roles: [name] })),
  roles: new Map([...ROLES].map(([name, verbs]) => [name, [{ verbs, namespace: 'default', prefix: '' }]])),
  anonymous: [],
};

describe('a transaction in an eventual namespace', () => {
  it('makes one change of a key', async () => {
    const { connect, node } = await openResp();
    await connect().pipeline('MULTI', 'SET hits 0 NX', 'INCR hits', 'EXPIRE hits 60', 'EXEC');
    const { changes } = await node.onCluster(async (cluster) => {
      await cluster.settle();
      return cluster.node(NEAREST_HOLDER).service.changeFeed.after(0, 10, 'default');
    });
    expect(changes.map(({ record }) => record.siblings)).toEqual([
      [expect.objectContaining({ body: btoa('1'), expiresAtMs: expect.any(Number) })],
    ]);
  });

  it('may name more keys than one in a strong namespace', async () => {
    const keys = Array.from({ length: TRANSACTION_KEYS_MAX + 1 }, (_none, at) => `k${at}`);
    const client = (await openResp()).connect();
    expect(await client.pipeline('MULTI', ['EXISTS', ...keys], 'EXEC')).toEqual(['+OK', '+QUEUED', [0]]);
  });

  it('is not run if its WATCH was rejected for too many keys', async () => {
    const keys = Array.from({ length: 5_001 }, (_none, at) => `k${at}`);
    const replies = await (await openResp())
      .connect()
      .pipeline(['WATCH', ...keys], 'MULTI', 'SET a 1', 'EXEC', 'GET a');
    expect([replies[0], replies.at(-1)]).toEqual([expect.stringMatching(/^-VALUE_TOO_LARGE/), null]);
  });

  it('changes nothing if it lacks delete permission', async () => {
    const client = (await openResp({ rules })).connect();
    const replies = await client.pipeline(
      'AUTH default keeper',
      'HSET h a 1',
      'MULTI',
      'HSET h b 2',
      'DEL h',
      'EXEC',
      'HLEN h',
    );
    expect(replies.slice(-3)).toEqual([expect.stringMatching(/^-NOPERM/), expect.stringMatching(/^-EXECABORT/), 1]);
  });

  it('changes nothing if it turns out only at EXEC that it deletes', async () => {
    const client = (await openResp({ rules })).connect();
    const commands = ['SET a 1', 'MULTI', 'SET b 1', 'EXPIRE a 0', 'EXEC', 'MGET a b'];
    const replies = await client.pipeline('AUTH default keeper', ...commands);
    expect(replies.slice(-2)).toEqual([expect.stringMatching(/^-NOPERM/), ['1', null]]);
  });

  it('does not run without its MULTI if the token is verified in between', async () => {
    const { connect, access } = await openResp({ rules });
    const client = connect();
    await client.send('AUTH default keeper');
    const unverified = vi
      .spyOn(access, 'identify')
      .mockReturnValue({ name: '', service: undefined, isUnchecked: true });
    expect(await client.pipeline('MULTI', 'SET a 1')).toEqual(['+OK', expect.stringMatching(/^-TRYAGAIN/)]);
    unverified.mockRestore();
    expect(await client.pipeline('SET b 1', 'EXEC', 'EXISTS a b')).toEqual([
      '+QUEUED',
      expect.stringMatching(/^-EXECABORT/),
      0,
    ]);
  });
});

describe('a transaction of a client that may not read', () => {
  it.each([
    [
      ['SET a 1', 'SET a 2', 'SET b 3 EX 60'],
      ['+OK', '+OK', '+OK'],
      ['2', '3', 'old', 'old'],
    ],
    [
      ['DEL c', 'MSET a 1 b 2', 'UNLINK none d'],
      [1, '+OK', 1],
      ['1', '2', null, null],
    ],
    [['DEL c none d'], [2], [null, null, null, null]],
  ])('is atomic: %j', async (commands, replies, values) => {
    const { connect, service } = await openResp({ rules });
    const client = connect();
    await client.pipeline('AUTH default keeper', 'MSET c old d old', 'AUTH default eraser');
    expect((await client.pipeline('MULTI', ...commands, 'EXEC')).at(-1)).toEqual(replies);
    expect(await client.pipeline('AUTH default keeper', 'MGET a b c d')).toEqual(['+OK', values]);
    expect(service.namespaces.nonAtomic(optionsOf())).toEqual([]);
  });

  it('is rejected if a command depends on a value, unless the namespace has opted out', async () => {
    const { connect, service } = await openResp({ rules });
    const sent = ['AUTH default sender', 'MULTI', 'SET a 1', 'SET b 2 NX', 'EXEC', 'AUTH default keeper', 'MGET a b'];
    expect((await connect().pipeline(...sent)).slice(-3)).toEqual([
      expect.stringMatching(/^-NOPERM.*--no-atomic-only$/),
      '+OK',
      [null, null],
    ]);
    await service.namespaces.put('default', { atomicOnly: false }, optionsOf());
    expect((await connect().pipeline(...sent)).slice(-3)).toEqual([['+OK', '+OK'], '+OK', ['1', '2']]);
  });
});
