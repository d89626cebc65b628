import { VERBS } from '@meridian/core/cluster/access/grants';
import { describe, expect, it } from 'vitest';
import { sha256 } from '../adapters/system/sha256.ts';
import { codeOf, optionsOf } from '../node/cluster.testing.ts';
import type { Service } from '../node/service/service.ts';
import { openResp } from './resp.testing.ts';

const OPTIONS = optionsOf();
const LOGIN = 'AUTH shop any';
const NOT_ADOPTED = /^-.*not adopted.*meridian namespace create shop-1 --update --database-of shop/;

/** The namespace `shop`, with the key `k` in its databases 1 and 3. */
async function openShop() {
  const opened = await openResp();
  await opened.service.namespaces.create('shop', {}, OPTIONS);
  await opened.connect().pipeline(LOGIN, 'SELECT 1', 'SET k one', 'SELECT 3', 'SET k three');
  const read = async (number: number) => (await opened.connect().pipeline(LOGIN, `SELECT ${number}`, 'GET k')).at(-1);
  return { ...opened, read };
}

const liveNames = ({ namespaces }: Service) => namespaces.all().flatMap(({ name }) => (name === 'default' ? [] : name));
const droppedIds = ({ drops }: Service) => drops.restorable().map(({ id }) => id);

async function restoreBackupOf(name: string, { backupRestore, drops }: Service): Promise<void> {
  await drops.replace(name, await backupRestore.prepare(name, {}, { generation: 1 }, OPTIONS), OPTIONS);
}

describe('a namespace that only has the name of a database', () => {
  async function openWithNamesake() {
    const opened = await openResp();
    for (const name of ['shop', 'shop-1']) await opened.service.namespaces.create(name, {}, OPTIONS);
    const namesake = opened.connect();
    await namesake.pipeline('AUTH shop-1 any', 'SET k theirs');
    return { ...opened, namesake };
  }

  it('is reached by no command, even after a failed SELECT', async () => {
    const { connect, namesake, errors } = await openWithNamesake();
    const sessions = [
      ...['SELECT 1', 'GET k', 'SET k mine', 'DEL k', 'INCR n', 'HSET h f v', 'EXPIRE k 1', 'MGET k n', 'MSET k 1 n 2'],
      ...['RENAME k n', 'COPY k n', 'SUNION k n', 'SCAN 0', 'KEYS *', 'DBSIZE', 'FLUSHDB', 'FLUSHALL', 'WATCH k'],
      ...['MULTI|SET k mine|EXEC', 'MULTI|GET k|EXEC', `EVAL return(redis.call('DEL',KEYS[1])) 1 k`],
      ...['SELECT 0|FLUSHALL', 'SELECT 0|SUBSCRIBE __keyspace@1__:k', 'PSUBSCRIBE __keyspace@*__:*'],
    ];
    for (const session of sessions) {
      const replies = await connect().pipeline(LOGIN, 'SELECT 1', ...session.split('|'));
      expect(replies.slice(2), session).toContainEqual(expect.stringMatching(NOT_ADOPTED));
    }
    expect((await connect().pipeline(LOGIN, 'INFO keyspace')).at(-1)).not.toContain('db1');
    expect([await namesake.pipeline('KEYS *', 'GET k', 'TTL k'), errors]).toEqual([[['k'], 'theirs', -1], []]);
  });

  it('leaves the connection usable', async () => {
    const { connect } = await openWithNamesake();
    const replies = await connect().pipeline(LOGIN, 'SELECT 1', 'GET k', 'PING', 'SELECT 0', 'SET k v');
    expect(replies.slice(3)).toEqual(['+PONG', '+OK', '+OK']);
  });

  it('keeps its data when it is adopted', async () => {
    const { connect, service } = await openWithNamesake();
    await service.namespaces.put('shop-1', { databaseOf: 'shop' }, OPTIONS);
    const replies = await connect().pipeline(LOGIN, 'SELECT 1', 'GET k', 'SELECT 0', 'FLUSHALL', 'SELECT 1', 'GET k');
    expect(replies).toEqual(['+OK', '+OK', 'theirs', '+OK', '+OK', '+OK', null]);
  });

  it('is spared by FLUSHALL and by a purge once it is declared to be no database', async () => {
    const { connect, service, namesake } = await openWithNamesake();
    await service.namespaces.put('shop-1', { databaseOf: 'shop' }, OPTIONS);
    await service.namespaces.put('shop-1', { databaseOf: null }, OPTIONS);
    const replies = await connect().pipeline(LOGIN, 'FLUSHALL', 'SELECT 1');
    expect(replies).toEqual(['+OK', '+OK', expect.stringMatching(NOT_ADOPTED)]);
    await service.drops.purge('shop', OPTIONS);
    expect(await namesake.send('GET k')).toBe('theirs');
  });

  it('is not reached by a connection that selected a former database of that name', async () => {
    const { connect, service } = await openShop();
    const client = connect();
    await client.pipeline(LOGIN, 'SELECT 1', 'GET k');
    await service.drops.purge('shop-1', OPTIONS);
    await service.namespaces.create('shop-1', {}, OPTIONS);
    expect(await client.send('SET k v')).toMatch(NOT_ADOPTED);
  });

  it.each([
    ['other-1', 'shop', 'INVALID_NAMESPACE'],
    ['shop-16', 'shop', 'INVALID_NAMESPACE'],
    ['shop-01', 'shop', 'INVALID_NAMESPACE'],
    ['other-1', 'other', 'NAMESPACE_NOT_FOUND'],
    ['shop-1-2', 'shop-1', 'NAMESPACE_CONFLICT'],
  ])('%s cannot become a database of %s', async (name, databaseOf, code) => {
    const { service } = await openShop();
    expect(await codeOf(service.namespaces.put(name, { databaseOf }, OPTIONS))).toBe(code);
  });
});

describe('the databases of a namespace', () => {
  it('are dropped and restored with it, except for one that was dropped before', async () => {
    const { service, node, read } = await openShop();
    await service.drops.drop('shop-3', OPTIONS);
    await node.onCluster(({ time }) => time.sleep(10));
    await service.drops.drop('shop', OPTIONS);
    expect(liveNames(service)).toEqual([]);
    await service.drops.restore('shop', undefined, OPTIONS);
    expect([await read(1), await read(3)]).toEqual(['one', expect.stringContaining('"shop-3" was dropped')]);
  });

  it.each([
    ['live', async () => {}],
    ['dropped', ({ drops }: Service) => drops.drop('shop', OPTIONS)],
    ['restored from backups', (service: Service) => restoreBackupOf('shop-1', service)],
  ])('are purged with it when %s', async (_state, prepare) => {
    const { service, read } = await openShop();
    await prepare(service);
    const listed = new Set<string>();
    await service.drops.purge('shop', { ...OPTIONS, onDatabase: (name) => listed.add(name) });
    expect([listed, liveNames(service), droppedIds(service)]).toEqual([new Set(['shop-1', 'shop-3']), [], []]);
    await service.namespaces.create('shop', {}, OPTIONS);
    expect(await read(1)).toBe(null);
  });

  it('do not pass to the next owner of its name', async () => {
    const { service, connect, read } = await openShop();
    await service.drops.drop('shop', OPTIONS);
    await service.namespaces.create('shop', {}, OPTIONS);
    expect(await connect().pipeline(LOGIN, 'SELECT 1', 'SETNX k next')).toEqual(['+OK', '+OK', 1]);
    await service.drops.replace('shop', 'shop.1', OPTIONS);
    expect([await read(1), await read(3)]).toEqual(['one', 'three']);
    await service.drops.replace('shop', 'shop.2', OPTIONS);
    await service.drops.purgeById('shop', 'shop.1', OPTIONS);
    expect([await read(1), droppedIds(service)]).toEqual(['next', []]);
  });

  it('stay through its restore from a backup, the undoing of that, and the purge of what was replaced', async () => {
    const { service, read } = await openShop();
    await restoreBackupOf('shop', service);
    expect(await read(1)).toBe('one');
    await service.drops.replace('shop', 'shop.1', OPTIONS);
    expect(await read(1)).toBe('one');
    await service.drops.purgeById('shop', 'shop.2', OPTIONS);
    expect([await read(1), await read(3), droppedIds(service)]).toEqual(['one', 'three', []]);
  });

  it('keep it dropped while another namespace has one of their names', async () => {
    const { service } = await openShop();
    await service.drops.drop('shop', OPTIONS);
    await service.namespaces.create('shop-3', {}, OPTIONS);
    expect(await codeOf(service.drops.restore('shop', undefined, OPTIONS))).toBe('NAMESPACE_CONFLICT');
    expect(liveNames(service)).toEqual(['shop-3']);
  });

  it.each<[string, (service: Service) => Promise<unknown>]>([
    ['drop', ({ drops }) => drops.drop('shop', OPTIONS)],
    ['purge', ({ drops }) => drops.purge('shop', OPTIONS)],
    ['purge by id', ({ drops }) => drops.purgeById('shop', 'shop.1', OPTIONS)],
    ['residency', ({ namespaces }) => namespaces.put('shop', { residency: ['us-east'] }, OPTIONS)],
  ])('need their own permission for its %s, or nothing changes', async (_call, call) => {
    const grants = ['shop', 'shop-1'].map((namespace) => ({ verbs: VERBS, namespace, prefix: '' }));
    const rules = {
      mode: 'enforce',
      anonymous: ['admin'],
      roles: new Map([['keeper', grants]]),
      tokens: [{ name: 'keeper', sha256: sha256('keepers'), roles: ['keeper'] }],
    } as const;
    const { service, access } = await openResp({ rules });
    await service.namespaces.create('shop', { placement: { 'us-east': 1 } }, OPTIONS);
    for (const name of ['shop-1', 'shop-3']) await service.namespaces.createDatabase(name, OPTIONS);
    const before = service.namespaces.all();
    const keeper = (await access.identify('Bearer keepers', undefined)).service as Service;
    await expect(call(keeper)).rejects.toMatchObject({ code: 'FORBIDDEN', message: expect.stringContaining('shop-3') });
    expect(service.namespaces.all()).toEqual(before);
  });
});
