import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type AnswerHead,
  type BackupStatus,
  type BatchOperation,
  type BatchResult,
  type BusyKey,
  type ChangePage,
  type MeridianClient as Client,
  type ClientOptions,
  type ClusterOptions,
  type CreateOptions,
  type Deleted,
  type Dispute,
  type DropPreview,
  type DroppedNamespace,
  type Entry,
  type Finding,
  type Grant,
  type Health,
  type HeldLock,
  type Hop,
  type IncrementOptions,
  type KeyInspection,
  type LayoutChange,
  type LayoutInfo,
  type LayoutPlan,
  type LedgerItem,
  type Level,
  type ListedKey,
  type ListPage,
  type ListRange,
  type MachineFigures,
  MeridianRequestError,
  MeridianUnreachableError,
  type MetricsSummary,
  type Mirror,
  type NamespaceInfo,
  type NamespaceSettings,
  type NewToken,
  type NodeHistory,
  type NodeStatus,
  type Overruled,
  type PutOptions,
  type RawValue,
  type ReadEntry,
  type Receipt,
  type RegionRings,
  type RegionStatus,
  type ReplicateAnswer,
  type RequestOptions,
  type RestoreCounts,
  type RestoredRecord,
  type RingAnswer,
  type RoleInfo,
  type Schema,
  type SlowRequest,
  type Standing,
  type StartedRefill,
  type SyncAnswer,
  type TokenInfo,
  type Transacted,
  type TransactionOperation,
  type Updated,
  type UpgradeStatus,
  type ValueSeen,
  type WanChange,
  type WanStatus,
  type WantedLayout,
  type WatchEvent,
  type WriteOptions,
  type Written,
} from '@meridian/client';
import { parseExact } from '@meridian/client/exact-json';
import { expect } from 'vitest';

interface Cart {
  readonly items: number;
}

const NUMBERS = Array.from({ length: 20 }, (_, at) => at);
const Count: Schema<number, number> = {
  '~standard': {
    validate: (value) => (typeof value === 'number' ? { value } : { issues: [{ message: 'no number' }] }),
  },
};

/** `directory` has the certificates of the cluster and of the client `ada`. */
type Step = (endpoint: string, directory: string) => Promise<void>;

/**
 * Calls through the documented imports. The types of variables are written out, so that the compiler finds what a program
 * could no longer do with an option or a result.
 */
export const clientProgram = (MeridianClient: typeof Client): Readonly<Record<string, Step>> => ({
  'reads and writes values': async (endpoint) => {
    const receipts: Receipt[] = [];
    const options: ClientOptions = {
      endpoint,
      namespace: 'default',
      consistency: 'session',
      timeoutMs: 30_000,
      session: true,
      receipt: (receipt) => receipts.push(receipt),
      parse: parseExact,
      fetch,
    };
    const client = new MeridianClient(options);
    const write: WriteOptions = { ttlSeconds: 60, consistency: 'eventual', timeoutMs: 20_000 };
    const written: Written = await client.put('client:a', { n: 1 }, write);
    const { isNew, expiresAt, head }: { isNew: boolean; expiresAt: string | null; head: AnswerHead } = written;
    expect([isNew, typeof expiresAt, typeof head.etag, head.region]).toEqual([true, 'string', 'string', 'us-east']);
    const read: RequestOptions = { consistency: 'session', timeoutMs: 20_000 };
    const entry: ReadEntry | undefined = await client.get('client:a', read);
    const value: unknown = entry?.value;
    expect([value, entry?.conflict, entry?.key]).toEqual([{ n: 1 }, false, 'client:a']);
    expect(await client.get('client:none')).toBeUndefined();

    await client.putText('client:b', '12345678901234567890');
    expect(JSON.stringify((await client.get('client:b'))?.value)).toBe('12345678901234567890');
    await client.putRaw('client:c', new Uint8Array([0, 255]), 'image/png', { ttlSeconds: 60 });
    const raw: RawValue | undefined = await client.getRaw('client:c');
    const bytes: Uint8Array | undefined = raw?.bytes;
    expect([bytes, raw?.contentType]).toEqual([new Uint8Array([0, 255]), 'image/png']);
    const seen: ValueSeen | undefined = await client.get('client:c');
    expect([seen?.value, seen?.encoding, seen?.contentType]).toEqual(['AP8=', 'base64', 'image/png']);

    const create: CreateOptions = { ttlSeconds: 60 };
    await client.create('client:d', 1, create);
    await client.createText('client:e', '1.0', create);
    await client.createRaw('client:f', new Uint8Array([1]), 'image/png', create);
    await expect(client.create('client:d', 1)).rejects.toMatchObject({ code: 'KEY_EXISTS', status: 409, retry: 'fix' });

    const deleted: Deleted = await client.delete('client:d');
    expect([deleted.existed, (await client.delete('client:d')).existed]).toEqual([true, false]);
    const level: Level | undefined = receipts[0]?.level;
    const hops: readonly Hop[] | undefined = receipts[0]?.hops;
    expect([level, hops?.length]).toEqual(['eventual', 0]);
    const session: string | undefined = client.session;
    const reader = new MeridianClient({ endpoint, session });
    expect((await reader.get('client:b', { consistency: 'session' }))?.key).toBe('client:b');
  },

  'resolves concurrent values': async (endpoint) => {
    const client = new MeridianClient({ endpoint, session: false, receipt: true });
    await client.put('client:list', 'milk', { context: '' });
    await client.put('client:list', 'bread', { context: '' });
    const finding: Finding = await client.read('client:list');
    const entry: Entry | undefined = finding.entry;
    expect(entry?.siblings?.map(({ value }) => value)).toEqual(['bread', 'milk']);
    expect(finding.head.receipt?.node).toBe('us-1');
    await client.put('client:list', 'both', { context: finding.context });
    expect((await client.get('client:list'))?.conflict).toBe(false);
  },

  'lists and batches': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const operations: BatchOperation[] = [
      { op: 'put', key: 'many:1', value: 1, ttl: 60 },
      { op: 'put', key: 'many:2', value: 'AP8=', encoding: 'base64', contentType: 'image/png' },
      { op: 'put', key: 'many:3', value: 3, context: '' },
      { op: 'delete', key: 'many:3' },
      { op: 'get', key: 'many:3' },
    ];
    const results: readonly BatchResult[] = await client.batch(operations);
    expect(results.map(({ status, code }) => [status, code])).toEqual([
      [201, undefined],
      [201, undefined],
      [201, undefined],
      [204, undefined],
      [404, 'KEY_NOT_FOUND'],
    ]);
    expect(await client.batchTexts(['{"op":"get","key":"many:1"}'])).toMatchObject([{ status: 200, value: 1 }]);
    const range: ListRange = { prefix: 'many:', start: 'many:', end: 'many:9', pageSize: 1, values: true };
    const listed: ListedKey[] = [];
    for await (const item of client.list(range, { consistency: 'eventual' })) listed.push(item);
    expect(listed.map(({ key, value }) => [key, value])).toEqual([
      ['many:1', 1],
      ['many:2', 'AP8='],
    ]);
    const page: ListPage = await client.listPage(range);
    expect((await client.listPage(range, page.cursor)).items.map(({ key }) => key)).toEqual(['many:2']);
  },

  'guards values in namespaces': async (endpoint) => {
    const client = new MeridianClient({ endpoint, namespace: 'client-locks', timeoutMs: 30_000 });
    const settings: NamespaceSettings = { mode: 'strong', placement: { 'us-east': 1 }, defaultTtl: 600 };
    const info: NamespaceInfo = await client.putNamespace('client-locks', settings);
    expect(await client.namespace('client-locks')).toEqual(info);
    expect((await client.namespaces()).map(({ name }) => name)).toContain('client-locks');
    const conditions: WriteOptions = { ifNoneMatch: '*', idempotencyKey: 'first' };
    const { head } = await client.put('door', 'ada', conditions);
    await client.put('door', 'bob', { ifMatch: head.etag });
    const late = client.put('door', 'eve', { ifMatch: head.etag });
    await expect(late).rejects.toBeInstanceOf(MeridianRequestError);
    await expect(late).rejects.toMatchObject({
      status: 412,
      code: 'CONDITION_FAILED',
      retry: 'check',
      detail: expect.any(String),
      figures: {},
    });

    await client.putNamespace('client-people', { conflict: 'lww', ledger: { keepSeconds: 600 } });
    const people = new MeridianClient({ endpoint, namespace: 'client-people' });
    await people.put('ada', 'first');
    await people.put('ada', 'second', { context: '' });
    const [hidden]: readonly LedgerItem[] = await people.ledger('ada');
    await people.restore('ada', hidden?.id ?? '');
    expect((await people.get('ada'))?.value).toBe('first');
  },

  'drops a namespace': async (endpoint) => {
    await new MeridianClient({ endpoint }).dropNamespace('client-locks');
  },

  'looks after the cluster': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const health: Health = await client.health();
    const ring: RingAnswer = await client.ring('any');
    const regions: readonly RegionStatus[] = await client.regions();
    const nodes: readonly NodeStatus[] = regions.flatMap((region) => region.nodes);
    const standings: readonly Standing[] = [...regions, ...nodes];
    expect([health.node, ring.key, nodes.length, standings.length]).toEqual(['us-1', 'any', 2, 4]);
    expect(await client.isReady(20_000)).toBe(true);
    expect(await client.metrics()).toBeInstanceOf(Array);
    const change: WanChange = { rtt: { 'us-east|eu-central': 1 }, heal: true };
    const links: WanStatus = await client.wan(change);
    expect([links.split, (await client.wan()).region]).toEqual([[], 'us-east']);
    const merged: ReplicateAnswer = await client.replicate([]);
    const compared: SyncAnswer = await client.sync({ region: 'eu-central', namespace: 'default' });
    expect([merged.applied, compared.partitionsCompared > 0]).toEqual([0, true]);
  },

  'learns that a request was not sent': async () => {
    const away = new MeridianClient({
      endpoint: 'http://shop.example',
      fetch: () => Promise.reject(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })),
    });
    const failure = await away.put('a', 1).catch((reason: unknown) => reason);
    expect(failure).toBeInstanceOf(MeridianUnreachableError);
    const { wasSent, isTimeout, endpoint } = failure as MeridianUnreachableError;
    expect([wasSent, isTimeout, endpoint]).toEqual([false, false, 'http://shop.example']);
  },

  'goes on with another node': async (endpoint) => {
    const options: ClusterOptions = { endpoints: ['http://127.0.0.1:1', endpoint], timeoutMs: 30_000 };
    const client = new MeridianClient(options);
    await client.put('several', { items: 3 });
    const cart: ReadEntry<Cart> | undefined = await client.get<Cart>('several');
    expect([cart?.value.items, client.endpoint]).toEqual([3, endpoint]);
    const call = client.get('several', { signal: AbortSignal.abort(new Error('closed')) });
    await expect(call).rejects.toThrow('closed');
  },

  'writes back what it read': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const options: PutOptions = { contentType: 'text/html', expiresAt: '2099-12-31T00:00:00.000Z' };
    await client.put('page', '<p>one</p>', options);
    const entry = await client.get<string>('page');
    await client.put('page', `${entry?.value}<p>two</p>`, entry);
    expect(await client.get('page')).toMatchObject({ ...options, value: '<p>one</p><p>two</p>', conflict: false });
  },

  'logs in with a token or a certificate, over TLS': async (endpoint, directory) => {
    const read = (file: string) => readFileSync(join(directory, file), 'utf8');
    const secure = { endpoint: endpoint.replace('http:', 'https:'), ca: read('authority.pem') };
    const admin = new MeridianClient(secure);
    const grants: readonly Grant[] = [{ verbs: ['read', 'write'], namespace: '*', prefix: 'mine/' }];
    const role: RoleInfo = await admin.putRole('owner', grants);
    expect(await admin.roles()).toContainEqual(role);
    const { id, token }: NewToken = await admin.createToken('laptop', { roles: ['owner'], ttlSeconds: 3_600 });
    const known: readonly TokenInfo[] = await admin.tokens();
    expect(known.find((one) => one.id === id)?.roles).toEqual(['owner']);
    const mine = new MeridianClient({ ...secure, token: () => Promise.resolve(token) });
    await mine.put('mine/a', 1);
    await expect(mine.put('yours/a', 1)).rejects.toMatchObject({ code: 'FORBIDDEN', retry: 'fix' });
    await admin.revokeToken(id);
    await expect(mine.get('mine/a')).rejects.toMatchObject({ code: 'UNAUTHENTICATED', status: 401 });
    await admin.deleteRole('owner');

    const clientCertificate = { certificate: read('ada.pem'), key: read('ada.key') };
    const options: ClientOptions = { ...secure, clientCertificate };
    const ada = new MeridianClient(options);
    expect((await ada.get('mine/a'))?.value).toBe(1);
    await expect(ada.put('mine/a', 2)).rejects.toBeInstanceOf(MeridianRequestError);
  },

  'limits, drops and restores a namespace': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    expect((await client.putNamespace('photos', { quotaBytes: 1_000_000 })).quotaBytes).toBe(1_000_000);
    const { restorableUntil } = await client.dropNamespace('photos');
    const dropped: readonly DroppedNamespace[] = await client.droppedNamespaces();
    const photos = dropped.find(({ name }) => name === 'photos');
    expect(photos?.restorableUntil).toBe(restorableUntil);
    expect((await client.restoreNamespace('photos', photos?.id)).name).toBe('photos');
    expect(await client.dropNamespace('photos', { purge: true })).toEqual({ restorableUntil: null });
  },

  'looks after upgrades and the layout': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const upgrade: UpgradeStatus = await client.finishUpgrade();
    expect([upgrade.isFinished, await client.upgradeStatus()]).toEqual([true, upgrade]);
    const layout: LayoutInfo = await client.layout();
    const wanted: WantedLayout = { regions: layout.regions.map(({ name, stores }) => ({ name, stores })) };
    const plan: LayoutPlan = await client.planLayout(wanted);
    expect([plan.version, plan.moves, plan.refill.keys]).toEqual([layout.version, [], 0]);
    await expect(client.changeLayout(wanted, layout.version + 1)).rejects.toMatchObject({ code: 'LAYOUT_CONFLICT' });
    await expect(client.retireStore('eu-1')).rejects.toMatchObject({ code: 'LAYOUT_CONFLICT' });
    const change: LayoutChange = await client.steerLayoutChange('resume');
    expect([change.phase, await client.layoutChange()]).toEqual(['stable', change]);
  },

  'updates a value': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const updated: Updated<Cart> = await client.update<Cart>('barrow', (cart) => ({ items: (cart?.items ?? 0) + 1 }), {
      merge: 'fields',
    });
    expect(updated.value).toEqual({ items: 1 });
  },

  'changes values in place': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const sum: number | bigint = await client.increment('likes');
    expect([sum, await client.increment('likes', -3)]).toEqual([1, -2]);
    await client.put('trolley', { items: 1 });
    await client.merge('trolley', { paid: true });
    await client.touch('trolley', 1_800);
    expect(await client.get('trolley', { maxStalenessMs: 5_000 })).toMatchObject({
      value: { items: 1, paid: true },
      expiresAt: expect.any(String) as string,
    });
    expect(await client.touch('no-trolley', null)).toBeUndefined();
    const results = await client.batch([
      { op: 'increment', key: 'likes', increment: 10 },
      { op: 'touch', key: 'trolley', ttl: null },
      { op: 'merge', key: 'trolley', merge: { paid: null } },
    ]);
    expect(results).toMatchObject([{ status: 200, value: 8 }, { status: 200 }, { status: 200 }]);
  },

  'counts within bounds, and has a version to pass on': async (endpoint) => {
    const client = new MeridianClient({ endpoint, namespace: 'seats' });
    await client.putNamespace('seats', { mode: 'strong', localReads: 'none' });
    const options: IncrementOptions = { max: 1, idempotencyKey: 'booking-1' };
    expect([await client.increment('taken', 1, options), await client.increment('taken', 1, options)]).toEqual([1, 1]);
    await expect(client.increment('taken', 1, { max: 1 })).rejects.toMatchObject({ code: 'CONDITION_FAILED' });
    expect((await client.get('taken'))?.head.version).toBe(1);
  },

  'stores bytes, lists backwards, and deletes by prefix': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    for (const at of [1, 2, 3]) await client.put(`scan:${at}`, Uint8Array.of(255, at));
    expect((await client.getRaw('scan:2'))?.bytes).toEqual(Uint8Array.of(255, 2));
    const keys: string[] = [];
    for await (const { key } of client.list({ prefix: 'scan:', reverse: true, pageSize: 2 })) keys.push(key);
    expect(keys).toEqual(['scan:3', 'scan:2', 'scan:1']);
    expect([await client.deletePrefix('scan:', { dryRun: true }), await client.deletePrefix('scan:')]).toEqual([3, 3]);
  },

  'starts a backup, and puts a restored namespace in the place of the live one': async (endpoint, directory) => {
    const client = new MeridianClient({ endpoint, namespace: 'notes' });
    await client.putNamespace('notes', {});
    await client.put('lost', 1);
    const started: BackupStatus = await client.startBackup(`file://${join(directory, 'backup-of-client')}`);
    expect([started.stores.length, (await client.backups()).stores.length]).toEqual([2, 2]);
    const hasEnded = async () => (await client.backups()).stores.every(({ state }) => state === 'done');
    await expect.poll(hasEnded).toBe(true);

    const id: string = await client.prepareRestore('notes');
    const records: readonly RestoredRecord[] = [
      { key: 'a', values: [{ body: btoa('7'), contentType: 'application/json' }] },
    ];
    const counts: RestoreCounts = await client.restoreRecords(id, records);
    expect(counts.written).toBe(1);
    await client.restoreNamespace('notes', id, { replace: true });
    expect([(await client.get('a'))?.value, await client.get('lost')]).toEqual([7, undefined]);
  },

  'learns its rights, and which requests were slow': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const grants: readonly Grant[] = await client.grants();
    expect(grants.flatMap(({ verbs }) => verbs)).toContain('admin');
    const slow: readonly SlowRequest[] = await client.slowRequests();
    expect(slow).toBeInstanceOf(Array);
  },

  'fills a cart without reading it': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const { items } = await client.increment('hamper', { items: { tea: 2 }, total: 0.5 }, { ttlSeconds: 3_600 });
    expect(items.tea).toBe(2);
    await client.merge('hamper', { coupon: 'SPRING' }, { create: true, ttlSeconds: 3_600 });
    expect((await client.get('hamper'))?.value).toEqual({ items: { tea: 2 }, total: 0.5, coupon: 'SPRING' });
  },

  'changes several keys in one step': async (endpoint) => {
    const client = new MeridianClient({ endpoint, namespace: 'accounts' });
    await client.putNamespace('accounts', { mode: 'strong' });
    await client.put('a', 100);
    const left: number = await client.transaction(async (tx) => {
      const [from = 0, to = 0] = await tx.getMany<number>(['a', 'b']);
      tx.put('a', from - 30);
      tx.put('b', to + 30);
      return from - 30;
    });
    expect(left).toBe(70);
    const transfer: readonly TransactionOperation[] = [
      { op: 'increment', key: 'a', increment: -50, min: 0 },
      { op: 'increment', key: 'b', increment: 50 },
    ];
    const { results }: Transacted = await client.transact(transfer);
    expect(results).toMatchObject([{ value: 20 }, { value: 80 }]);
    await expect(client.transact(transfer)).rejects.toMatchObject({ failed: { key: 'a', reason: 'out-of-bounds' } });
    expect(await client.transaction((tx) => tx.get<number>('b'), { readOnly: true })).toBe(80);
  },

  'holds a lock': async (endpoint) => {
    const client = new MeridianClient({ endpoint, namespace: 'jobs' });
    await client.putNamespace('jobs', { mode: 'strong' });
    const first: number = await client.lock('report', { ttlSeconds: 60 }, async ({ fence, signal }: HeldLock) => {
      signal.throwIfAborted();
      await expect(client.lock('report', { waitMs: 0 }, () => 0)).rejects.toMatchObject({ code: 'LOCK_BUSY' });
      return fence;
    });
    expect(await client.lock('report', ({ fence }) => fence)).toBeGreaterThan(first);
  },

  'watches keys, and keeps a copy of them': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const mirror: Mirror<number> = await client.mirror<number>('fare/');
    try {
      const events: WatchEvent<number>[] = [];
      for await (const event of client.watch<number>('fare/')) {
        events.push(event);
        if (event.type === 'ready') await client.put('fare/bus', 4);
        if (event.type === 'put') break;
      }
      expect(events).toMatchObject([{ type: 'reset' }, { type: 'ready' }, { type: 'put', key: 'fare/bus', value: 4 }]);
      await expect.poll(() => [...mirror]).toEqual([['fare/bus', 4]]);
    } finally {
      mirror.close();
    }
  },

  'lists a few keys, and reads the history of a node': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    for (const at of [1, 2, 3]) await client.put(`few:${at}`, at);
    const keys: string[] = [];
    for await (const { key } of client.list({ prefix: 'few:', maxItems: 2 })) keys.push(key);
    expect(keys).toEqual(['few:1', 'few:2']);
    const history: NodeHistory = await client.history();
    expect(history.events).toBeInstanceOf(Array);
  },

  'checks values by a schema, and goes on from the context of a write': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const context: string = (await client.put('checked', 'one')).context;
    await expect(client.get('checked', { schema: Count })).rejects.toMatchObject({ code: 'SCHEMA_MISMATCH' });
    await client.put('checked', 1, { context, schema: Count });
    await expect(client.put('checked', 2, { context, overlap: 'refuse' })).rejects.toMatchObject({
      code: 'CONDITION_FAILED',
    });
    const count: number | undefined = (await client.get('checked', { schema: Count }))?.value;
    expect(count).toBe(1);
  },

  'asks a node for its busiest keys and its clock': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const keys: readonly BusyKey[] = await client.busiestKeys();
    const { clockMs }: MachineFigures = await client.machine();
    expect([keys, clockMs]).toEqual([expect.any(Array), expect.any(Number)]);
  },

  'learns of a delete that has lost': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const { context } = await client.put('contested', 'seen');
    await client.put('contested', 'unseen');
    await client.delete('contested', { context });
    const overruled: readonly Overruled[] | undefined = (await client.get('contested'))?.overruled;
    expect(overruled).toMatchObject([{ path: [], region: 'us-east' }]);
  },

  'finds the id of a refused request in its error': async (endpoint) => {
    const refused = new MeridianClient({ endpoint }).put('any', 1, { namespace: 'never-created' });
    await expect(refused).rejects.toMatchObject({ code: 'NAMESPACE_NOT_FOUND', requestId: expect.any(String) });
  },

  'updates whole values by default, and sets one field to null': async (endpoint) => {
    const client = new MeridianClient({ endpoint, whole: true });
    await client.put('address', { street: 'Old Road', floor: 2 });
    await client.update<object>('address', (address) => ({ ...address, street: 'New Road' }));
    await client.update<object>('address', (address) => ({ ...address, floor: null }), { merge: 'fields' });
    expect((await client.get('address'))?.value).toEqual({ street: 'New Road', floor: null });
  },

  'updates only a key that exists': async (endpoint) => {
    const refused = new MeridianClient({ endpoint }).update('never-written', () => ({}), {
      merge: 'fields',
      create: false,
    });
    await expect(refused).rejects.toMatchObject({ code: 'KEY_NOT_FOUND' });
  },

  'reads the changes of a namespace': async (endpoint) => {
    const namespace = 'followed';
    const client = new MeridianClient({ endpoint, namespace });
    await client.putNamespace(namespace, {});
    await client.put('first', 1);
    const page: ChangePage = await client.changes(namespace, 0);
    expect(page.changes).toMatchObject([{ record: { key: 'first' } }]);
  },

  'sees that a namespace was created anew': async (endpoint) => {
    const namespace = 'followed';
    const client = new MeridianClient({ endpoint, namespace });
    const id: string = await client.namespaceId(namespace);
    await client.dropNamespace(namespace);
    await client.putNamespace(namespace, {});
    expect(await client.namespaceId(namespace)).not.toBe(id);
  },

  'creates a namespace with reads at home, only once': async (endpoint) => {
    const namespace = 'at-home';
    const client = new MeridianClient({ endpoint, namespace });
    const created: NamespaceInfo = await client.createNamespace(namespace, { mode: 'strong', localReads: 'home' });
    expect(created).toMatchObject({ mode: 'strong', localReads: 'home' });
    await expect(client.createNamespace(namespace)).rejects.toMatchObject({ code: 'CONDITION_FAILED' });
    await client.put('visits', 1);
    await client.update<number>('visits', (visits = 0) => visits + 1);
    expect((await client.get('visits'))?.value).toBe(2);
  },

  'makes more calls at once than may be in flight': async (endpoint) => {
    const client = new MeridianClient({ endpoint, maxInFlight: 2 });
    await Promise.all(Array.from({ length: 10 }, () => client.increment('in-flight')));
    expect((await client.get('in-flight'))?.value).toBe(10);
  },

  'compares the replicas of a key, and lists its size': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    await client.put('inspected', 123, { consistency: 'quorum' });
    const { replicas }: KeyInspection = await client.inspectKey('inspected');
    const current = { state: 'current', copy: { values: [{ preview: '123' }] } };
    expect(replicas).toMatchObject([current, current]);
    expect((await client.listPage({ prefix: 'inspected', sizes: true })).items).toMatchObject([{ bytes: 3 }]);
  },

  'reads the rings and a summary of the metrics': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const { regions }: RegionRings = await client.rings();
    expect(regions.map(({ stores }) => stores[0]?.held.length)).toEqual([1_024, 1_024]);
    const summary: MetricsSummary = await client.metricsSummary();
    expect(summary).toMatchObject({ node: 'us-1', lastMinute: { operations: expect.any(Number) } });
  },

  'gets the same results from concurrent calls with and without batching': async (endpoint) => {
    for (const autoBatch of [true, false]) {
      const client = new MeridianClient({ endpoint, autoBatch, retryUnsent: true });
      const keyOf = (at: number) => `concurrent:${autoBatch}:${at}`;
      // The first response tells the client that it may batch.
      await client.put(keyOf(0), 'first');
      await Promise.all(NUMBERS.map((at) => client.put(keyOf(at), at)));
      const entries = await Promise.all(NUMBERS.map((at) => client.get<number>(keyOf(at))));
      expect(entries.map((entry) => entry?.value)).toEqual(NUMBERS);
    }
  },

  "continues a user's session, and closes the client": async (endpoint) => {
    const writer = new MeridianClient({ endpoint });
    await writer.put('continued', 'mine');
    const shared = new MeridianClient({ endpoint });
    const user: Client = shared.withSession(writer.session);
    expect((await user.get('continued', { consistency: 'session' }))?.value).toBe('mine');
    await shared.close();
    await expect(user.get('continued')).rejects.toThrow();
    expect((await writer.get('continued'))?.value).toBe('mine');
  },

  'reads the engine of each store': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    const engines = (regions: readonly RegionStatus[]) => regions.map(({ nodes }) => nodes[0]?.engine);
    await expect.poll(async () => engines(await client.regions())).toEqual(['leveldb', 'leveldb']);
    const summary: MetricsSummary = await client.metricsSummary();
    expect(summary).toMatchObject({ engine: 'leveldb', cache: null });
  },

  'makes concurrent strong calls and transactions, which share requests': async (endpoint) => {
    const client = new MeridianClient({ endpoint, namespace: 'sharing', timeoutMs: 30_000 });
    await client.createNamespace('sharing', { mode: 'strong' });
    await client.put('0', 0);
    await Promise.all(NUMBERS.map((at) => client.put(String(at), at)));
    await Promise.all(NUMBERS.map((at) => client.transact([{ op: 'increment', key: String(at), increment: 1 }])));
    const entries = await Promise.all(NUMBERS.map((at) => client.get<number>(String(at))));
    expect(entries.map((entry) => entry?.value)).toEqual(NUMBERS.map((at) => at + 1));
  },

  'looks for keys that one store has and another lacks': async (endpoint) => {
    const client = new MeridianClient({ endpoint, timeoutMs: 30_000 });
    const disputes: readonly Dispute[] = await client.disputes();
    const { samples }: DropPreview = await client.previewDropRestored('eu-1');
    expect([disputes, samples]).toEqual([[], expect.any(Array)]);
  },

  'reads several keys through a client for another namespace': async (endpoint) => {
    const shared = new MeridianClient({ endpoint, merge: 'fields' });
    await shared.createNamespace('residents', { residency: ['us-east'] });
    const client: Client = shared.withNamespace('residents');
    await client.update<Cart>('a', () => ({ items: 1 }));
    const entries = await client.getMany<Cart>(['a', 'b']);
    expect(entries.map((entry) => entry?.value)).toEqual([{ items: 1 }, undefined]);
  },

  'merges siblings in an update': async (endpoint) => {
    const client = new MeridianClient({ endpoint });
    for (const value of [3, 5]) await client.put('highest', value, { context: '' });
    const unmerged = client.update<number>('highest', (value = 0) => value + 1, { whole: true });
    await expect(unmerged).rejects.toMatchObject({ code: 'UNRESOLVED_CONFLICT' });
    await client.update<number>('highest', (value = 0) => value + 1, { merge: (values) => Math.max(...values) });
    expect(await client.get('highest')).toMatchObject({ value: 6, conflict: false });
  },

  'learns which operation of a batch failed': async (endpoint) => {
    const operations: BatchOperation[] = [
      { op: 'put', key: 'no-counter', value: 'text' },
      { op: 'increment', key: 'no-counter' },
    ];
    await expect(new MeridianClient({ endpoint }).batch(operations)).rejects.toMatchObject({
      code: 'BATCH_FAILED',
      results: [{ status: 201 }, { code: 'WRONG_TYPE' }],
    });
  },

  'refills a store, which keeps its keys': async (endpoint) => {
    const client = new MeridianClient({ endpoint, timeoutMs: 30_000 });
    await client.put('refilled', 'kept');
    const started: StartedRefill = await client.refillStore('us-1');
    expect(started).toMatchObject({ store: 'us-1' });
    await expect.poll(() => client.health()).toMatchObject({ state: 'serving', store: { isFilled: true } });
    await expect.poll(async () => (await client.get('refilled', { consistency: 'quorum' }))?.value).toBe('kept');
  },
});
