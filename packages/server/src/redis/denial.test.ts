import type { AccessRules } from '@meridian/core/cluster/access/access-rules';
import { VERBS } from '@meridian/core/cluster/access/grants';
import { NO_ACCESS_DEFINITION } from '@meridian/core/cluster/definitions/access-definition';
import { describe, expect, it } from 'vitest';
import { sha256 } from '../adapters/system/sha256.ts';
import type { ClosedAccess } from '../node/access/closed-access.ts';
import { COMMANDS } from './commands/table.ts';
import { openResp } from './resp.testing.ts';

const RULES: AccessRules = {
  mode: 'enforce',
  tokens: [
    { name: 'admin', sha256: sha256('admins'), roles: ['admin'] },
    { name: 'reader', sha256: sha256('readers'), roles: ['reader'] },
    { name: 'useless', sha256: sha256('useless'), roles: [] },
    { name: 'neighbour', sha256: sha256('neighbours'), roles: ['neighbour'] },
    { name: 'keeper', sha256: sha256('keepers'), roles: ['keeper'] },
  ],
  roles: new Map([
    ['neighbour', [{ verbs: VERBS, namespace: 'default', prefix: 'mine/' }]],
    ['keeper', [{ verbs: ['read', 'write'], namespace: 'default', prefix: '' }]],
  ]),
  anonymous: [],
};
const UNLOCK = 'if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end';

/** Every command that has keys, with valid arguments, and all others that could tell something. */
const ASKED: readonly (string | readonly string[])[] = [
  ...[...COMMANDS].flatMap(([name, { arity, keyPositions }]) => {
    const length = Math.abs(arity) - 1;
    return keyPositions[0] === 0 ? [] : [[name, 'hidden', ...Array.from({ length: length - 1 }, () => '1')]];
  }),
  ...[
    'SET hidden 1 XX GET',
    'SCAN 0',
    'SCAN 0 MATCH [h]*',
    'SCAN 0 MATCH m*',
    'KEYS *',
    'DBSIZE',
    'FLUSHDB',
    'FLUSHALL',
  ],
  ['EVAL', UNLOCK, '1', 'hidden', 'value'],
];

describe.each([
  ['without a token', 'PING'],
  ['with a wrong token', 'AUTH default stolen'],
  ['with a token without permissions', 'AUTH default useless'],
  ['with permissions on other keys', 'AUTH default neighbours'],
  ['with permissions in another namespace', 'AUTH vault neighbours'],
])('a Redis client %s', (_client, login) => {
  it('learns and changes nothing', async () => {
    const [full, empty] = await Promise.all([openResp({ rules: RULES }), openResp({ rules: RULES })]);
    await full.service.namespaces.put(
      'vault',
      { mode: 'strong' },
      { requestId: '', level: 'eventual', timeoutMs: 1_000 },
    );
    const admin = full.connect();
    for (const user of ['vault', 'default'])
      await admin.pipeline(`AUTH ${user} admins`, 'SET hidden value', 'SELECT 1', 'SELECT 0');
    const replies = async ({ connect }: typeof full) => {
      const client = connect();
      const first = await client.send(login);
      const alone = await client.pipeline(...ASKED);
      return {
        first,
        alone,
        rest: await client.pipeline('UNWATCH', 'MULTI', 'GET hidden', 'DEL hidden', 'EXEC', 'SELECT 1', 'GET hidden'),
      };
    };
    const [held, nothing] = [await replies(full), await replies(empty)];
    expect(held).toEqual(nothing);
    expect(
      held.alone.filter(
        (reply) =>
          typeof reply !== 'string' || !/^-(?:NOAUTH|NOPERM|UNSUPPORTED .* needs a strong namespace)/.test(reply),
      ),
    ).toEqual([]);
    expect(await admin.pipeline('GET hidden', 'DBSIZE')).toEqual(['value', 1]);
    expect(full.logged.join()).not.toMatch(/stolen|admins|neighbours/);
  });
});

describe('a Redis client with some permissions', () => {
  it('may use and list the keys with its prefix', async () => {
    const client = (await openResp({ rules: RULES })).connect();
    expect(await client.pipeline('AUTH neighbours', 'SET mine/a 1', 'SCAN 0 MATCH mine/*')).toEqual([
      '+OK',
      '+OK',
      ['0', ['mine/a']],
    ]);
  });

  it.each([
    ['keepers', 'RENAME mine/a mine/b'],
    ['keepers', 'GETDEL mine/a'],
    ['readers', 'APPEND mine/a 0'],
    ['readers', 'EXPIRE mine/a 100 NX'],
    ['neighbours', 'RENAME mine/a other'],
    ['neighbours', 'MSET mine/a 0 other 0'],
    ['neighbours', 'DEL mine/a other'],
    ['neighbours', 'UNLINK mine/a other'],
    ['neighbours', `EVAL redis.call('SET',KEYS[1],0)pcall(redis.call,'GET','other') 1 mine/a`],
    ['keepers', `EVAL redis.call('SET',KEYS[1],0)redis.pcall('DEL',KEYS[2]) 2 mine/a mine/b`],
    ['readers', `EVAL redis.call('SET','mine/a',0) 0`],
  ])('changes nothing if it lacks one of the permissions of a command: %s, %s', async (token, command) => {
    const { connect } = await openResp({ rules: RULES });
    const admin = connect();
    await admin.pipeline('AUTH admins', 'MSET mine/a 1 mine/b 2 other 3');
    expect(await connect().pipeline(`AUTH ${token}`, command)).toEqual(['+OK', expect.stringContaining('-NOPERM')]);
    expect(await admin.send('MGET mine/a mine/b other')).toEqual(['1', '2', '3']);
  });

  it('flushes no database unless it may flush all', async () => {
    const grants = [
      { verbs: VERBS, namespace: 'default', prefix: '' },
      { verbs: ['read'], namespace: 'default-1', prefix: '' },
    ] as const;
    const { connect } = await openResp({ rules: { ...RULES, roles: new Map([['keeper', grants]]) } });
    await connect().pipeline('AUTH admins', 'SET a 1', 'SELECT 1');
    const replies = await connect().pipeline('AUTH keepers', 'FLUSHALL', 'GET a');
    expect(replies).toEqual(['+OK', expect.stringContaining('-NOPERM'), '1']);
  });

  it('takes no script and no cursor from a client of another namespace', async () => {
    const { connect } = await openResp({ rules: RULES, limits: { cursorsMax: 5, scriptsMax: 5 } });
    const admin = connect();
    await admin.pipeline('AUTH admins', 'SELECT 1', 'MSET a 1 b 2');
    const sha = (await admin.send(['SCRIPT', 'LOAD', UNLOCK])) as string;
    const [cursor] = (await admin.send('SCAN 0 COUNT 1')) as [string];
    const flood = Array.from({ length: 10 }, (_none, at) => [
      ['SCRIPT', 'LOAD', UNLOCK + ' '.repeat(at)],
      'SCAN 0 MATCH mine/* COUNT 1',
    ]).flat();
    const neighbour = connect();
    await neighbour.pipeline('AUTH neighbours', 'MSET mine/a 1 mine/b 2', ...flood);
    const replies = await neighbour.pipeline(
      'AUTH keepers',
      'SCRIPT FLUSH',
      `SCRIPT EXISTS ${sha}`,
      'AUTH default-1 neighbours',
      'SCRIPT FLUSH',
    );
    expect(replies).toEqual(['+OK', '+OK', [0], '+OK', expect.stringContaining('-NOPERM')]);
    expect(await admin.pipeline(`SCRIPT EXISTS ${sha}`, `SCAN ${cursor}`)).toEqual([[1], ['0', ['b']]]);
  });

  it.each(['readers', 'neighbours'])(
    'flushes no scripts unless it may write the whole namespace: %s',
    async (token) => {
      const { connect } = await openResp({ rules: RULES });
      const [, sha] = await connect().pipeline('AUTH admins', ['SCRIPT', 'LOAD', UNLOCK]);
      const replies = await connect().pipeline(`AUTH ${token}`, 'SCRIPT FLUSH', `SCRIPT EXISTS ${sha as string}`);
      expect(replies).toEqual(['+OK', expect.stringContaining('-NOPERM'), [1]]);
    },
  );

  it('holds up no script that looks for the keys which its own script may only read', async () => {
    const { connect, service } = await openResp({ rules: RULES });
    const [isHeld, mayGoOn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const update = service.severalKeys.update.bind(service.severalKeys);
    service.severalKeys.update = async (...args) => {
      service.severalKeys.update = update;
      isHeld.resolve();
      await mayGoOn.promise;
      return update(...args);
    };
    const read = connect().pipeline('AUTH readers', ['EVAL', "return redis.call('GET', 'n')", '0']);
    await isHeld.promise;
    expect(await connect().pipeline('AUTH admins', ['EVAL', "return redis.call('INCR', 'n')", '0'])).toEqual([
      '+OK',
      1,
    ]);
    mayGoOn.resolve();
    expect(await read).toEqual(['+OK', '1']);
  });

  it('cannot make a database, and does not stay in the one before', async () => {
    const client = (await openResp({ rules: RULES })).connect();
    const missing = expect.stringContaining('no namespace "default-2"');
    expect(await client.pipeline('HELLO 2 AUTH default readers', 'SELECT 2', 'GET a')).toEqual([
      expect.any(Array),
      missing,
      missing,
    ]);
  });

  it('loses them with its token, on a connection that stays', async () => {
    const { connect, access } = await openResp({ rules: RULES });
    const token = {
      id: '1',
      name: 'app',
      sha256: sha256('apps'),
      roles: ['writer'],
      expiresAtMs: null,
      createdAtMs: 0,
    };
    (access as ClosedAccess).setApiTokensAndRoles({ ...NO_ACCESS_DEFINITION, tokens: [token] });
    const client = connect();
    expect(await client.pipeline('AUTH apps', 'SET a 1', 'MULTI', 'SET a 2')).toEqual(['+OK', '+OK', '+OK', '+QUEUED']);
    (access as ClosedAccess).setApiTokensAndRoles(NO_ACCESS_DEFINITION);
    const rejected = expect.stringContaining('-NOAUTH');
    expect(await client.pipeline('EXEC', 'GET a', 'AUTH apps')).toEqual([
      rejected,
      rejected,
      expect.stringContaining('-WRONGPASS'),
    ]);
  });
});
