import { join } from 'node:path';
import { MeridianClient } from '@meridian/client/client';
import { expect } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { Watching } from '../../support/watching.ts';
import { freshName, STRONG } from './proxied-cluster.ts';

const BYTES = Uint8Array.of(0, 255, 10);

/** The names of all methods of the client. */
export function callsOfClient(): readonly string[] {
  const prototypes = [MeridianClient.prototype, Object.getPrototypeOf(MeridianClient.prototype) as object];
  return prototypes
    .flatMap((prototype) => Object.entries(Object.getOwnPropertyDescriptors(prototype)))
    .flatMap(([name, { value }]) => (typeof value === 'function' && name !== 'constructor' ? name : []));
}

/** The same client, which records the names of the methods that are called. */
export function noting(client: MeridianClient, called: Set<string>): MeridianClient {
  return new Proxy(client, {
    get(target, name: string) {
      called.add(name);
      const member: unknown = Reflect.get(target, name);
      return typeof member === 'function' ? (member.bind(target) as unknown) : member;
    },
  });
}

/** For calls that would harm the cluster. Only a node that has understood the request gives this code. */
const rejected = (call: Promise<unknown>, code: string) => expect(call).rejects.toMatchObject({ code });

export async function callsOnKeys(client: MeridianClient): Promise<void> {
  const prefix = `${freshName()}/`;
  const key = (name: string) => prefix + name;
  using watching = new Watching(client.watch(prefix));
  await watching.until('ready');
  const mirror = await client.mirror(prefix);
  await client.put(key('a'), { tea: 1 });
  await watching.until('put', key('a'));
  await eventually(async () => mirror.get(key('a')) !== undefined, { what: 'the key in the mirror' });
  mirror.close();
  await client.merge(key('a'), { milk: 2 });
  await client.update<object>(key('a'), (cart) => ({ ...cart, rum: 3 }), { merge: 'fields' });
  expect((await client.touch(key('a'), 600))?.expiresAt).toEqual(expect.any(String));
  expect((await client.read(key('a'))).entry?.value).toEqual({ tea: 1, milk: 2, rum: 3 });
  await client.putText(key('b'), '2');
  expect(await client.increment(key('b'))).toBe(3);
  await client.putRaw(key('c'), BYTES, 'image/png');
  expect(await client.getRaw(key('c'))).toMatchObject({ bytes: BYTES, contentType: 'image/png' });
  await client.create(key('d'), 4);
  await client.createText(key('e'), '5');
  await client.createRaw(key('f'), BYTES, 'image/png');
  expect(await client.batch([{ op: 'get', key: key('d') }])).toMatchObject([{ value: 4 }]);
  expect(await client.batchTexts([JSON.stringify({ op: 'get', key: key('e') })])).toMatchObject([{ value: 5 }]);
  expect(await client.getMany([key('d'), key('none')])).toMatchObject([{ value: 4 }, undefined]);
  expect((await client.delete(key('f'))).existed).toBe(true);
  await watching.until('delete', key('f'));
  expect(await client.get(key('f'))).toBeUndefined();
  const listed: string[] = [];
  for await (const item of client.list({ prefix, pageSize: 2 })) listed.push(item.key);
  expect(listed).toEqual(['a', 'b', 'c', 'd', 'e'].map(key));
  expect((await client.listPage({ prefix })).items).toHaveLength(5);
  expect(await client.ledger(key('a'))).toEqual([]);
  await rejected(client.restore(key('a'), 'none'), 'LEDGER_ENTRY_NOT_FOUND');
  expect(await client.deletePrefix(prefix, { dryRun: true })).toBe(5);
  expect(await client.deletePrefix(prefix)).toBe(5);
  expect(watching.resets.slice(1)).toEqual([]);
}

export async function callsOnStrongKeys(client: MeridianClient): Promise<void> {
  const [key, strong] = [`${freshName()}/seats`, { namespace: STRONG }];
  await client.transact([{ op: 'put', key, value: 1 }], strong);
  await client.transaction(async (tx) => tx.put(key, Number(await tx.get(key)) + 1), strong);
  const book = async () => client.put(key, Number((await client.get(key, strong))?.value) + 1, strong);
  await Promise.all([1, 2, 3].map(() => client.lock(`${key}/lock`, strong, book)));
  expect((await client.withNamespace(STRONG).get(key))?.value).toBe(5);
}

export async function callsOnNamespaces(client: MeridianClient): Promise<void> {
  const name = freshName();
  await client.createNamespace(name);
  await client.putNamespace(name, { mode: 'eventual' });
  expect(await client.namespace(name)).toMatchObject({ name, mode: 'eventual' });
  expect(await client.namespaces()).toContainEqual(expect.objectContaining({ name: STRONG }));
  const id = await client.namespaceId(name);
  expect(await client.nodeRegion(name)).toEqual(expect.any(String));
  await client.reportDeletion(name, 'a', 0);
  await client.put('a', 1, { namespace: name });
  expect((await client.sync({ namespace: name })).partitionsCompared).toBeGreaterThan(0);
  const { changes } = await client.changes(name, 0);
  expect(await client.replicate(changes.map(({ record }) => record))).toMatchObject({ ignored: 1 });
  expect((await client.inspectKey('a//b', { namespace: name })).replicas).toHaveLength(3);
  expect((await client.ring('a//b', { namespace: name })).preferenceList).toHaveLength(3);
  expect((await client.dropNamespace(name)).restorableUntil).toEqual(expect.any(String));
  const isDropped = async () => (await client.droppedNamespaces()).some((dropped) => dropped.id === id);
  await eventually(isDropped, { what: 'the dropped namespace' });
  expect(await client.restoreNamespace(name)).toMatchObject({ name });
  const record = { key: 'a', values: [{ body: btoa('1'), contentType: 'application/json' }] };
  const hidden = await client.prepareRestore(freshName());
  expect(await client.restoreRecords(hidden, [record])).toMatchObject({ written: 1 });
}

export async function callsOnAccess(client: MeridianClient): Promise<void> {
  const name = freshName();
  await client.putRole(name, [{ verbs: ['read'], namespace: 'default' }]);
  expect(await client.roles()).toContainEqual(expect.objectContaining({ name }));
  const { id } = await client.createToken(name, { roles: [name] });
  expect(await client.tokens()).toContainEqual(expect.objectContaining({ id }));
  await client.revokeToken(id);
  await client.deleteRole(name);
  expect(await client.grants()).not.toEqual([]);
  expect(await client.restoreAccess({ roles: [], tokens: [] })).toEqual({ roles: 0, tokens: 0 });
}

export async function callsOfOperators(client: MeridianClient, directory: string): Promise<void> {
  expect(await client.health()).toMatchObject({ access: 'enforce' });
  expect(await client.isReady(30_000)).toBe(true);
  expect(await client.regions()).toHaveLength(3);
  // The client rejects each of these responses unless it has the fields of a node's.
  await Promise.all([
    client.busiestKeys(),
    client.rings(),
    client.slowRequests(),
    client.machine(),
    client.history(),
    client.metricsSummary(),
  ]);
  await Promise.all([client.erasure(), client.backups(), client.layoutChange(), client.wan({ heal: true })]);
  expect(await client.metrics()).toBeTypeOf('object');
  expect(await client.sendTestAlert()).toContain('no alerts.webhook');
  expect(await client.upgradeStatus()).toMatchObject({ isFinished: true });
  expect(await client.finishUpgrade()).toMatchObject({ isFinished: true });
  const { version } = await client.layout();
  expect((await client.planLayout()).moves).toEqual([]);
  expect(await client.changeLayout(undefined, version)).toMatchObject({ phase: 'stable' });
  expect(await client.steerLayoutChange('resume')).toMatchObject({ isPaused: false });
  await rejected(client.refillStore('none'), 'INVALID_BODY');
  await rejected(client.keepRows('none'), 'INVALID_BODY');
  await rejected(client.previewDropRestored('none'), 'INVALID_BODY');
  await rejected(client.dropRestored('none'), 'INVALID_BODY');
  expect(await client.disputes()).toEqual([]);
  await rejected(client.retireStore('none'), 'INVALID_BODY');
  expect((await client.acceptLoss()).stores).toEqual([]);
  expect((await client.startAlone()).wasWaiting).toBe(false);
  expect(await client.beginErasure('remove')).toHaveProperty('phase');
  expect((await client.startBackup(`file://${join(directory, 'backups')}`)).stores).not.toEqual([]);
}

/** Closes the client. */
export async function callsOnLifetime(client: MeridianClient): Promise<void> {
  const [key, inSession] = [freshName(), { consistency: 'session' } as const];
  const writer = client.withSession();
  await writer.put(key, 1, inSession);
  expect((await client.withSession(writer.session).get(key, inSession))?.value).toBe(1);
  await client.close();
  await expect(client.get(key)).rejects.toMatchObject({ wasSent: false });
}
