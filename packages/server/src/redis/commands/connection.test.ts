import { expect, it } from 'vitest';
import { sha256 } from '../../adapters/system/sha256.ts';
import { optionsOf } from '../../node/cluster.testing.ts';
import { NO_TOKENS, TWO_REGIONS } from '../../node/simulated-node.testing.ts';
import { openResp } from '../resp.testing.ts';
import { expectTranscript } from '../transcript.testing.ts';

it('replies to what clients ask when they connect', () =>
  expectTranscript(`
    PING => +PONG
    PING a => "a"
    PING a b => -ERR wrong number of arguments...
    eChO a => "a"
    AUTH a b c => -ERR syntax error
    SELECT -1 => -ERR DB index is out of range
    SELECT 16 => -ERR DB index is out of range
    CLIENT ID => 1
    READONLY => +OK
    CLIENT SETINFO lib-name test => +OK
    CLIENT SETNAME ${'n'.repeat(256)} => +OK
    CLIENT SETNAME ${'n'.repeat(257)} => -VALUE_TOO_LARGE...
    CLIENT SETNAME shop => +OK
    CLIENT SETNAME "a b" => -ERR Client names cannot contain spaces...
    CLIENT GETNAME => "shop"
    CLIENT INFO => "id=1 name=shop db=0 user=default resp=2...
  `));

it('speaks RESP3 after a valid HELLO, and forgets everything with RESET', () =>
  expectTranscript(`
    HSET h f v
    SADD s m
    HELLO 4 => -NOPROTO...
    HELLO 3 AUTH default => -ERR Syntax error in HELLO option 'AUTH'
    HELLO 3 LOUDLY => -ERR Syntax error in HELLO option 'LOUDLY'
    HGETALL h => ["f" "v"]
    HELLO 3 SETNAME shop
    HELLO => {"server":"redis" "version":"7.2.4" "proto":3 ...
    HGETALL h => {"f":"v"}
    SMEMBERS s => {"m"}
    SELECT 1
    HELLO 3 AUTH other any
    CLIENT INFO => "id=1 name=shop db=1 user=other resp=3...
    MULTI
    RESET => +RESET
    CLIENT GETNAME => null
    HGETALL h => ["f" "v"]
  `));

it('is logged in only from a valid token until a wrong one, or RESET', () =>
  expectTranscript(
    `
      PING => -NOAUTH...
      HELLO 3 => -NOAUTH...
      HELLO 3 AUTH default wrong => -WRONGPASS...
      AUTH secret => +OK
      GET k => null
      AUTH wrong => -WRONGPASS...
      GET k => -NOAUTH...
      HELLO 2 AUTH default secret
      RESET
      GET k => -NOAUTH...
    `,
    { rules: { ...NO_TOKENS, tokens: [{ name: 'admin', sha256: sha256('secret'), roles: ['admin'] }] } },
  ));

it.each([
  { placement: { 'us-east': 1 }, conflict: 'lww', defaultTtlSeconds: 60, quotaBytes: 1_000_000 },
  { mode: 'strong', localReads: 'all' },
  { ledgerKeepSeconds: 60, keepDeletedSeconds: 86_400, atomicOnly: true },
  { partitionBy: 'key' },
] as const)("keeps a new database in the regions of its user's namespace, with its settings: %j", async (settings) => {
  const { connect, service } = await openResp({ regions: TWO_REGIONS });
  const { namespace } = await service.namespaces.put('shop', settings, optionsOf());
  expect(await connect().pipeline('AUTH shop any', 'SELECT 1')).toEqual(['+OK', '+OK']);
  const database = await service.namespaces.find('shop-1', optionsOf());
  expect(database).toEqual({ ...namespace, id: database.id, name: 'shop-1', databaseOf: 'shop.1' });
});

it('neither changes a database that exists, nor makes one in place of a dropped one', async () => {
  const { connect, service } = await openResp();
  await service.namespaces.put('default-1', { defaultTtlSeconds: 60, databaseOf: 'default' }, optionsOf());
  expect(await connect().send('SELECT 1')).toBe('+OK');
  await service.drops.drop('default-1', optionsOf());
  expect(await connect().send('SELECT 1')).toMatch(/^-NAMESPACE_NOT_FOUND/);
  expect(await service.drops.restore('default-1', undefined, optionsOf())).toMatchObject({ defaultTtlSeconds: 60 });
});
