import type { ClientOptions, CreateOptions, RequestOptions, WriteOptions } from '@meridian/client/client';
import { MeridianClient } from '@meridian/client/client';
import { conditionHeaders, type WriteConditions } from '@meridian/client/conditions';
import { type HttpAnswer, HttpConnection, type HttpRequest } from '@meridian/client/connection';
import { adviceFor, foreign, MeridianRequestError, MeridianUnreachableError, problemOf } from '@meridian/client/errors';
import { parseExact } from '@meridian/client/exact-json';
import { DEFAULT_NAMESPACE, KEY_BYTES_MAX, keyPath, keysPath, namespacePath } from '@meridian/client/paths';
import type {
  AnswerHead,
  BatchOperation,
  BatchResult,
  Deleted,
  Entry,
  Finding,
  Health,
  Hop,
  LedgerItem,
  Level,
  ListedKey,
  ListPage,
  ListRange,
  NamespaceInfo,
  NamespaceSettings,
  NodeStatus,
  RawValue,
  ReadEntry,
  Receipt,
  RegionStatus,
  ReplicateAnswer,
  RingAnswer,
  Standing,
  SyncAnswer,
  ValueSeen,
  WanChange,
  WanStatus,
  Written,
} from '@meridian/client/types';
import { expect } from 'vitest';

/**
 * Calls of the TypeScript client as a program of that time makes them. Types of variables are written out, so that the
 * compiler finds what such a program could no longer do with an option or an answer.
 */
export const CLIENT_PROGRAM: Readonly<Record<string, (endpoint: string) => Promise<void>>> = {
  'reads and writes values': async (endpoint) => {
    const receipts: Receipt[] = [];
    const options: ClientOptions = {
      endpoint,
      namespace: DEFAULT_NAMESPACE,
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
    const conditions: WriteConditions = { ifNoneMatch: '*', idempotencyKey: 'first' };
    const { head } = await client.put('door', 'ada', conditions);
    await client.put('door', 'bob', { ifMatch: head.etag });
    const late = client.put('door', 'eve', { ifMatch: head.etag });
    await expect(late).rejects.toBeInstanceOf(MeridianRequestError);
    await expect(late).rejects.toMatchObject({ code: 'CONDITION_FAILED', retry: 'check' });
    await client.dropNamespace('client-locks');

    await client.putNamespace('client-people', { conflict: 'lww', ledger: { keepSeconds: 600 } });
    const people = new MeridianClient({ endpoint, namespace: 'client-people' });
    await people.put('ada', 'first');
    await people.put('ada', 'second', { context: '' });
    const [hidden]: readonly LedgerItem[] = await people.ledger('ada');
    await people.restore('ada', hidden?.id ?? '');
    expect((await people.get('ada'))?.value).toBe('first');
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

  'tells what went wrong': async () => {
    const problem = { code: 'QUORUM_UNAVAILABLE', detail: 'Too few.', required: 2, reached: 1 };
    const error = problemOf({ status: 503, bytes: new TextEncoder().encode(JSON.stringify(problem)) });
    const { status, code, detail, figures, retry } = error;
    expect([status, code, detail, figures, retry]).toEqual([
      503,
      'QUORUM_UNAVAILABLE',
      'Too few.',
      { required: 2, reached: 1 },
      'later',
    ]);
    const away = new MeridianClient({
      endpoint: 'http://shop.example',
      fetch: () => Promise.reject(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })),
    });
    const failure = await away.put('a', 1).catch((reason: unknown) => reason);
    expect(failure).toBeInstanceOf(MeridianUnreachableError);
    const { wasSent, isTimeout, endpoint } = failure as MeridianUnreachableError;
    expect([wasSent, isTimeout, endpoint]).toEqual([false, false, 'http://shop.example']);
    const paths = [keyPath('shop', 'a/b'), keysPath(DEFAULT_NAMESPACE), namespacePath('shop'), KEY_BYTES_MAX];
    expect(paths).toEqual(['/namespaces/shop/kv/a%2Fb', '/kv/', '/namespaces/shop', 1_024]);
  },

  'sends requests of its own': async (endpoint) => {
    const connection = new HttpConnection(endpoint, 20_000, fetch);
    const headers = conditionHeaders({ ifMatch: '*', ifNoneMatch: undefined, idempotencyKey: 'one' });
    const request: HttpRequest = { method: 'PUT', path: '/kv/own', query: { ttl: 60 }, headers, body: 'x', waitMs: 1 };
    const { status, bytes }: HttpAnswer = await connection.send(request);
    const { code, retry } = problemOf({ status, bytes });
    expect([status, code, retry]).toEqual([409, 'CONDITION_NEEDS_STRONG_NAMESPACE', 'fix']);
    expect([adviceFor(503, 'OF_A_PROXY'), foreign(endpoint).code]).toEqual(['later', 'NOT_MERIDIAN']);
  },
};
