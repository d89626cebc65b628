import type { AccessRules } from '@meridian/core/access/access-rules';
import type { Verb } from '@meridian/core/access/grants';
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

describe('a transaction on one key of an eventual namespace', () => {
  it('is one change of the store', async () => {
    const { connect, service } = await openResp();
    await connect().pipeline('MULTI', 'SET hits 0 NX', 'INCR hits', 'EXPIRE hits 60', 'EXEC');
    const { changes } = await service.changeFeed.after(0, 10, 'default', { requestId: '' });
    expect(changes.map(({ record }) => record.siblings)).toEqual([
      [expect.objectContaining({ body: btoa('1'), expiresAtMs: expect.any(Number) })],
    ]);
  });

  it('changes nothing if it lacks the right to delete', async () => {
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
    expect(JSON.stringify(replies.at(-2))).toContain('NOPERM');
    expect(replies.at(-1)).toBe(1);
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
