import type { AccessMode } from '@meridian/core/cluster/access/access-rules';
import { type Grant, VERBS, type Verb } from '@meridian/core/cluster/access/grants';
import { permissionsOf } from '@meridian/core/cluster/access/permissions';
import { describe, expect, it } from 'vitest';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { AccessLog } from '../access/access-log.ts';
import { guardedService } from '../access/guarded-service.ts';
import { codeOf, optionsOf } from '../cluster.testing.ts';
import { recordedLog } from '../recorded-log.testing.ts';
import type { RequestOptions } from './request.ts';
import type { Service } from './service.ts';

const CALLER = optionsOf();
type Call = `${keyof Service}.${string}`;
type Result = (...args: never[]) => unknown;

/** Calls a guarded service whose node handles every call with `respond`. */
async function callWith(
  grants: readonly Grant[],
  call: Call,
  args: readonly unknown[],
  respond: Result = () => [],
  mode: AccessMode = 'enforce',
  log = recordedLog(),
): Promise<unknown> {
  const [part, name] = call.split('.') as [string, string];
  const client = { name: 'test', roles: [], isAuthenticated: true, permissions: permissionsOf(grants) };
  const accessLog = new AccessLog(log, new ProcessClock(new VirtualTime(), 0), mode);
  const service = guardedService({ [part]: { [name]: respond } } as never, client, mode, accessLog);
  return Reflect.get(service, part)[name](...args);
}

const inShop = (verbs: readonly Verb[], prefix = 'a/'): Grant[] => [{ verbs, namespace: 'shop', prefix }];
const everywhere = (verbs: readonly Verb[]): Grant[] => [{ verbs, namespace: '*', prefix: '' }];
const allBut = (verb: Verb) => everywhere(VERBS.filter((other) => other !== verb));

describe('a call on keys', () => {
  const key = 'a/1';
  const doing = (kind: string) => [{ key, action: kind === 'get' ? kind : { kind } }];
  const deciding = (write: object) => ({ decide: () => ({ ...write, writes: [{ key, ...write }] }) });
  const [puts, deletes, edits] = [{ mutation: { kind: 'put' } }, { mutation: { kind: 'delete' } }, { edits: [{}] }].map(
    deciding,
  );
  const prefix = { text: 'a/', isPrefix: true };

  it.each<[Call, readonly Verb[], ...unknown[]]>([
    ['keyValues.get', ['read'], key],
    ['keyValues.put', ['write'], key],
    ['keyValues.create', ['write'], key],
    ['keyValues.delete', ['delete'], key],
    ['keyValues.edit', ['read', 'write'], key],
    ['keyValues.update', ['read'], key, deciding({})],
    ['keyValues.update', ['read', 'write'], key, puts],
    ['keyValues.update', ['read', 'write'], key, edits],
    ['keyValues.update', ['read', 'delete'], key, deletes],
    ['severalKeys.get', ['read'], [key]],
    ['severalKeys.commit', ['write', 'delete'], [...doing('put'), ...doing('delete')]],
    ['severalKeys.update', ['read'], { read: [key] }, deciding({})],
    ['severalKeys.update', ['write'], { read: [], replaced: [key] }, deciding({})],
    ['severalKeys.update', ['read', 'write'], { read: [key] }, puts],
    ['severalKeys.update', ['read', 'write'], { read: [key] }, edits],
    ['severalKeys.update', ['read', 'delete'], { read: [key] }, deletes],
    ['transactions.run', ['read', 'delete'], { operations: [...doing('get'), ...doing('delete')] }],
    ['transactions.run', ['read', 'write'], { operations: doing('edit') }],
    ['ledger.list', ['read'], key],
    ['inspection.inspect', ['read', 'monitor'], key],
    ['status.ring', ['monitor'], key],
    ['watches.readWhenChanged', ['read'], key],
    ['watches.open', ['read'], { scope: { text: key, isPrefix: false } }],
    ['watches.open', ['list'], { scope: prefix, withValues: false }],
    ['watches.open', ['list', 'read'], { scope: prefix, withValues: true }],
    ['channels.publish', ['write'], { name: key }],
    ['channels.reach', ['write'], { name: key }],
    ['channels.subscribe', ['read'], { kind: 'channel', name: key }],
    ['channels.subscribe', ['list', 'read'], { kind: 'pattern', name: 'a/*', prefix: 'a/' }],
    ['channels.count', ['list'], { start: 'a/' }],
    ['channels.count', ['read'], { start: '', names: [key] }],
  ])('%s needs exactly %j on its keys (%#)', async (call, verbs, ...args) => {
    const decide = (_namespace: string, _keys: unknown, updater: { decide?: () => unknown }) => updater.decide?.();
    const outcome = (grants: Grant[]) => codeOf(callWith(grants, call, ['shop', ...args, CALLER], decide));
    expect(await outcome(inShop(verbs))).toBe('no error');
    for (const verb of verbs) expect(await outcome([...allBut(verb), ...inShop([verb], 'b/')])).toBe('FORBIDDEN');
  });

  it.each<[Call, unknown]>([
    ['keyValues.writeEach', []],
    ['severalKeys.get', []],
    ['severalKeys.commit', []],
    ['severalKeys.update', { read: [] }],
    ['transactions.run', { operations: [] }],
    ['channels.count', { names: [] }],
    ['namespaces.find', CALLER],
    ['namespaces.permitNonAtomic', 'multi'],
    ['status.partitions', CALLER],
  ])('%s needs some permission in its namespace, even if it names no key', async (call, asked) => {
    const outcome = (namespace: string) => codeOf(callWith(inShop(['list']), call, [namespace, asked, CALLER]));
    expect([await outcome('shop'), await outcome('other')]).toEqual(['no error', 'FORBIDDEN']);
  });

  it.each<[Call, ...unknown[]]>([
    ['keyValues.update', key, deciding({})],
    ['severalKeys.update', { read: [key] }, deciding({})],
    ['severalKeys.commit', doing('get')],
    ['transactions.run', { operations: doing('get') }],
  ])('%s holds up no writers of a key that its client may only read', async (call, ...args) => {
    const optionsFor = (...verbs: Verb[]) =>
      callWith(inShop(verbs), call, ['shop', ...args, CALLER], (...passed) => passed.at(-1));
    expect(await optionsFor('read')).toEqual({ ...CALLER, readOnlyKeys: [key] });
    for (const verb of ['write', 'delete'] as const) expect(await optionsFor('read', verb)).toEqual(CALLER);
  });

  it.each([
    ['list', false],
    ['write', true],
    ['delete', true],
  ] as const)('reserves a key for a reader that may also %s: %s', async (verb, reserves) => {
    const grants = inShop(['read', verb]);
    const hasTurn = (_namespace: string, _key: string, { reservationName }: RequestOptions) =>
      reservationName !== undefined;
    for (const call of ['keyValues.get', 'watches.readWhenChanged'] as const)
      expect(await callWith(grants, call, ['shop', key, { ...CALLER, reservationName: 'mine' }], hasTurn)).toBe(
        reserves,
      );
    const args = ['shop', { operations: doing('get'), forUpdate: true }, CALLER];
    expect(await callWith(grants, 'transactions.run', args, (_namespace, asked) => asked)).toMatchObject({
      forUpdate: reserves,
    });
  });

  it('reads the bytes of a channel as UTF-8, and lets no invalid byte match a prefix', async () => {
    const publish = (allowed: string, name: string) =>
      codeOf(callWith(inShop(['write'], allowed), 'channels.publish', ['shop', { name }, CALLER]));
    expect(await publish('é', '\xc3\xa9/1')).toBe('no error');
    expect(await publish('\ufffd', '\xff')).toBe('FORBIDDEN');
  });
});

describe('a call of an operator', () => {
  const outcome = (grants: Grant[], call: Call, mode?: AccessMode, log = recordedLog()) =>
    codeOf(callWith(grants, call, ['shop', 'shop', CALLER], undefined, mode, log));

  it.each<[Call, Verb, string?]>([
    ['access.tokens', 'admin'],
    ['access.roles', 'admin'],
    ['access.createToken', 'admin', 'create token'],
    ['access.revokeToken', 'admin', 'revoke token'],
    ['access.putRole', 'admin', 'set role'],
    ['access.deleteRole', 'admin', 'delete role'],
    ['access.restore', 'admin', 'restore roles and tokens'],
    ['backups.start', 'admin', 'start backup'],
    ['backups.status', 'admin'],
    ['backupRestore.prepare', 'admin', 'restore namespace'],
    ['backupRestore.write', 'admin'],
    ['changeFeed.after', 'admin'],
    ['demand.hottestKeys', 'monitor'],
    ['erasure.begin', 'admin', 'erase deleted keys'],
    ['erasure.status', 'monitor'],
    ['layout.agreed', 'monitor'],
    ['layout.status', 'monitor'],
    ['layout.plan', 'admin'],
    ['layout.change', 'admin', 'change layout'],
    ['layout.steer', 'admin', expect.stringContaining('change of layout')],
    ['layout.retire', 'admin', 'retire store'],
    ['layout.acceptLoss', 'admin', 'accept loss'],
    ['layout.startAlone', 'admin', 'start alone'],
    ['namespaces.nonAtomic', 'monitor'],
    ['recordImport.importRecords', 'admin', 'import records'],
    ['slowRequests.list', 'monitor'],
    ['status.regions', 'monitor'],
    ['status.rings', 'monitor'],
    ['refills.start', 'admin', 'refill store'],
    ['refills.keepRows', 'admin', 'keep rows of store'],
    ['refills.dropRestored', 'admin', 'drop restored rows'],
    ['storeComparison.compareRegions', 'admin', 'compare regions'],
    ['upgrade.status', 'monitor'],
    ['upgrade.finish', 'admin', 'finish upgrade'],
  ])('%s needs %s on the whole cluster, and is logged if it changes something', async (call, verb, act?: string) => {
    const log = recordedLog();
    expect(await outcome(everywhere([verb]), call, 'enforce', log)).toBe('no error');
    expect(log.lines).toMatchObject(act ? [{ act, outcome: 'done' }] : []);
    expect(await outcome([...allBut(verb), ...inShop([verb], '')], call)).toBe('FORBIDDEN');
    expect(await outcome([], call, 'log')).toBe(call.startsWith('access.') ? 'FORBIDDEN' : 'no error');
  });

  it.each<Call>(['namespaces.put', 'drops.drop', 'drops.purge', 'drops.purgeById', 'drops.restore', 'drops.replace'])(
    '%s needs admin on the whole namespace, and is logged with its name',
    async (call) => {
      const log = recordedLog();
      expect(await outcome(inShop(['admin'], ''), call, 'enforce', log)).toBe('no error');
      expect(log.lines).toMatchObject([{ target: 'shop' }]);
      expect(await outcome([...allBut('admin'), ...inShop(['admin'])], call)).toBe('FORBIDDEN');
    },
  );
});

describe('a result', () => {
  const namespaces = [{ name: 'shop' }, { name: 'other' }];

  it.each<Call>(['namespaces.all', 'drops.restorable'])(
    'of %s hides foreign namespaces, unless permission checks are only logged',
    async (call) => {
      expect(await callWith(inShop(['write']), call, [], () => namespaces)).toEqual([{ name: 'shop' }]);
      expect(await callWith([], call, [], () => namespaces, 'log')).toEqual(namespaces);
    },
  );

  it('has the size of a namespace only for a client that may list all of it, or monitor', async () => {
    const usage = (grants: Grant[]) => callWith(grants, 'status.usage', [CALLER], () => ({ namespaces }));
    expect(await usage(inShop(VERBS))).toEqual({ namespaces: [], mayMonitor: false });
    expect(await usage(inShop(['list'], ''))).toEqual({ namespaces: [{ name: 'shop' }], mayMonitor: false });
    expect(await usage(everywhere(['monitor']))).toEqual({ namespaces, mayMonitor: true });
  });

  it('names only those hot keys that the client may list', async () => {
    const keys = ['a/1', 'b/1'].map((key) => ({ namespace: 'shop', key }));
    expect(
      await callWith([...allBut('list'), ...inShop(['list'])], 'demand.hottestKeys', [CALLER], () => keys),
    ).toEqual([keys[0]]);
  });
});

it('a batch runs only the writes that are allowed, and has a rejection in the place of each other', async () => {
  const writes = [
    ['b/1', 'put'],
    ['a/1', 'put'],
    ['a/2', 'delete'],
    ['a/3', 'put'],
  ].map(([key, kind]) => ({ key, action: { kind } }));
  const outcomes = await callWith(
    inShop(['write']),
    'keyValues.writeEach',
    ['shop', writes, CALLER],
    (_namespace, passed) => passed,
  );
  expect(outcomes).toMatchObject([{ code: 'FORBIDDEN' }, { key: 'a/1' }, { code: 'FORBIDDEN' }, { key: 'a/3' }]);
});

it('names to a client only those unerased keys that it may read', async () => {
  const keys = ['a/1', 'b/1'].map((key) => ({ namespace: 'shop', key }));
  const status = () => ({ unerased: { keyCount: 2, keys, restores: [] } });
  expect(await callWith([...everywhere(['monitor']), ...inShop(['read'])], 'erasure.status', [CALLER], status)).toEqual(
    {
      unerased: { keyCount: 2, keys: [keys[0]], restores: [] },
    },
  );
});
