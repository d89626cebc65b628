import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import type { Verb } from '@meridian/core/cluster/access/grants';
import { TRANSACTION_KEYS_MAX } from '@meridian/core/consensus/transactions/transaction';
import { describe, expect, it } from 'vitest';
import { sha256 } from '../adapters/system/sha256.ts';
import { openResp } from './resp.testing.ts';

const ROLES = new Map<string, readonly Verb[]>([
  ['keeper', ['read', 'write']],
  ['writer', ['write']],
]);
const rules: AccessRules = {
  mode: 'enforce',
  tokens: [...ROLES.keys()].map((name) => ({ name, sha256: sha256(name), roles: [name] })),
  roles: new Map([...ROLES].map(([name, verbs]) => [name, [{ verbs, namespace: 'default', prefix: '' }]])),
  anonymous: [],
};

describe('a transaction in an eventual namespace', () => {
  it('makes one change of a key', async () => {
    const { connect, service } = await openResp();
    await connect().pipeline('MULTI', 'SET hits 0 NX', 'INCR hits', 'EXPIRE hits 60', 'EXEC');
    const { changes } = await service.changeFeed.after(0, 10, 'default', { requestId: '' });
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
    const keys = Array.from({ length: 1_001 }, (_none, at) => `k${at}`);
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

  it('runs command by command for a client that may only write', async () => {
    const client = (await openResp({ rules })).connect();
    const replies = await client.pipeline(
      'AUTH default writer',
      'MULTI',
      'SET a 1',
      'SET a 2',
      'EXEC',
      'AUTH default keeper',
      'GET a',
    );
    expect(replies.at(-1)).toBe('2');
  });
});
