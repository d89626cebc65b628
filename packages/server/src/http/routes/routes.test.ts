import { MeridianError } from '@meridian/core/base/errors';
import { IDEMPOTENCY_RECORD_PREFIX } from '@meridian/core/consensus/transactions/idempotency-records';
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import type { Service } from '../../node/service/service.ts';
import { JSON_HEADERS, type Opened, openHttp } from '../http.testing.ts';

interface Asked {
  readonly request: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: object;
}

let opened: Opened;
beforeAll(async () => {
  opened = await openHttp();
});
beforeEach(() => opened.reset());
afterAll(() => opened.http.stop(0));

function send({ request, headers = {}, body }: Asked) {
  const [method = '', url = ''] = request.split(' ');
  return opened.call(
    method,
    url,
    body ? { headers: { ...JSON_HEADERS, ...headers }, payload: JSON.stringify(body) } : { headers },
  );
}

const SETTINGS = { placement: { 'us-east': 1 }, localReads: 'all', keepDeletedSeconds: 0, atomicOnly: true };
const PLACE = { target: 'file:///backups', publicKey: 'age1', takeOver: true };
const TOKEN = { id: 'id', name: 'app', sha256: 'a'.repeat(64), roles: ['r'], expiresAtMs: 7 };
const roleWith = (prefix: string) => ({ name: 'r', grants: [{ verbs: ['read'], namespace: '*', prefix }] });

it.each<Asked & { readonly call: `${keyof Service}.${string}`; readonly with: readonly unknown[] }>([
  { request: 'DELETE /kv/k', body: { valueContext: 'one' }, call: 'keyValues.delete', with: ['default', 'k', 'one'] },
  {
    request: 'DELETE /kv/k',
    headers: { 'meridian-context': 'header', 'meridian-overlap': 'refuse-region', 'meridian-turn': 'mine' },
    body: { context: 'body' },
    call: 'keyValues.delete',
    with: ['default', 'k', 'header', { rejectsOverlap: 'region', reservationName: 'mine' }],
  },
  {
    request: 'POST /kv/',
    headers: { 'meridian-context': 'read', 'idempotency-key': 'once' },
    body: { key: 'k', value: 1 },
    call: 'keyValues.create',
    with: ['default', 'k', {}, 'read', { conditions: { idempotencyKey: 'once' } }],
  },
  {
    request: 'GET /kv/k',
    headers: { 'meridian-guess': '1' },
    call: 'keyValues.get',
    with: ['default', 'k', { allowsOptimisticRead: true }],
  },
  {
    request: 'GET /kv/k',
    headers: { 'meridian-guess': '1', 'if-none-match': '"v1.1"' },
    call: 'keyValues.get',
    with: ['default', 'k', expect.not.objectContaining({ allowsOptimisticRead: true })],
  },
  {
    request: 'GET /kv/?conflicts=true&max-staleness=1s',
    call: 'listing.list',
    with: ['default', { isOnlyConflicts: true, limit: 100 }, { maxStalenessMs: 1_000 }],
  },
  {
    request: 'GET /kv/k?wait=10m',
    headers: { 'if-none-match': '"a-raw",'.repeat(9) },
    call: 'watches.readWhenChanged',
    with: ['default', 'k', { waitMs: 600_000, knownEtags: new Array(8).fill('a') }],
  },
  {
    request: 'POST /namespaces/shop/transaction',
    body: {
      forUpdate: true,
      operations: [
        { op: 'check', key: 'a', context: 'a', ifMatch: 'bare' },
        { op: 'put', key: 'b', value: 1, context: 'b', ifNoneMatch: '*' },
        { op: 'delete', key: 'c', context: 'c', ifMatch: '*' },
        { op: 'increment', key: 'd', ifMatch: '"quoted"' },
      ],
    },
    call: 'transactions.run',
    with: [
      'shop',
      {
        forUpdate: true,
        operations: [
          { context: 'a', conditions: { ifMatch: '"bare"' } },
          { context: 'b', conditions: { ifNoneMatch: '*' } },
          { context: 'c', conditions: { ifMatch: '*' } },
          { conditions: { ifMatch: '"quoted"' } },
        ],
      },
    ],
  },
  { request: 'POST /namespaces/shop/restore', body: { id: 'shop.1' }, call: 'drops.restore', with: ['shop', 'shop.1'] },
  { request: 'POST /admin/erasure', body: { step: 'remove' }, call: 'erasure.begin', with: ['remove'] },
  { request: 'POST /admin/erasure', body: { step: 'erase' }, call: 'erasure.begin', with: ['erase'] },
  { request: 'POST /admin/backups', body: PLACE, call: 'backups.start', with: [PLACE] },
  {
    request: 'POST /admin/restore/shop',
    body: { ...SETTINGS, formerVersionBase: 7 },
    call: 'backupRestore.prepare',
    with: ['shop', SETTINGS, { generation: 0, versionBase: 7 }],
  },
  {
    request: 'POST /admin/restore',
    body: { into: 'shop', replace: true, repeated: true, records: [{ key: 'k', values: [], includes: { 'us.a': 3 } }] },
    call: 'backupRestore.write',
    with: ['shop', [{ includes: new Map([['us.a', 3]]) }], { replace: true, repeated: true }],
  },
  {
    request: 'POST /admin/restore-access',
    body: { roles: [roleWith('cart:')], tokens: [TOKEN] },
    call: 'access.restore',
    with: [{ roles: [roleWith('cart:')], tokens: [TOKEN] }],
  },
  { request: 'GET /replicate/changes?since=3&limit=2&namespace=shop', call: 'changeFeed.after', with: [3, 2, 'shop'] },
])('$request passes all that it was given to $call (%#)', async (asked) => {
  const [part, name] = asked.call.split('.') as [keyof Service, string];
  const call = vi.fn().mockRejectedValue(new MeridianError('NOT_BUILT', 'Only the call counts.'));
  Object.assign(opened.service[part] as object, { [name]: call });
  expect((await send(asked)).json()).toMatchObject({ code: 'NOT_BUILT' });
  expect(call.mock.lastCall?.slice(0, asked.with.length)).toMatchObject(asked.with);
});

const restoring = (record: object) => ({
  request: 'POST /admin/restore',
  body: { into: 'shop', records: [{ values: [], ...record }] },
});
const transacting = (operation: object, headers = {}) => ({
  request: 'POST /transaction',
  headers,
  body: { operations: [{ op: 'delete', key: 'k', ...operation }] },
});

it.each<[string, Asked]>([
  ['"wait" must be a time', { request: 'GET /kv/k?wait=600001ms' }],
  ['only wait until the key has no value', { request: 'GET /kv/k?wait=1s', headers: { 'meridian-turn': 'mine' } }],
  ['1 to 64 ASCII characters', { request: 'GET /kv/k', headers: { 'meridian-turn': 'x'.repeat(65) } }],
  ['"progress" must be a time', { request: 'GET /watch?progress=999ms' }],
  ['a number below 1', { request: 'GET /watch', headers: { 'meridian-reach-above': '1' } }],
  ['The key is empty', { request: 'GET /watch?key=' }],
  ['has 1025 bytes', { request: `GET /watch?prefix=${'x'.repeat(1_025)}` }],
  ['has 1025 bytes', { request: `DELETE /kv/?prefix=${'x'.repeat(1_025)}` }],
  ['not in headers', transacting({}, { 'if-match': '*' })],
  ['not in headers', transacting({}, { 'if-none-match': '*' })],
  ['not in headers', transacting({}, { 'meridian-context': 'read' })],
  ['needs a condition', transacting({ op: 'check' })],
  ['reserved', transacting({ key: IDEMPOTENCY_RECORD_PREFIX })],
  ['reserved', restoring({ key: IDEMPOTENCY_RECORD_PREFIX })],
  ['reserved', restoring({ key: IDEMPOTENCY_RECORD_PREFIX, past: '', values: [{ body: '', contentType: '' }] })],
  ['reserved', restoring({ key: IDEMPOTENCY_RECORD_PREFIX + 'x'.repeat(257), past: '' })],
  ['is not valid version metadata', restoring({ key: IDEMPOTENCY_RECORD_PREFIX + 'x'.repeat(256), past: '' })],
  [
    'half a surrogate pair',
    { request: 'POST /admin/restore-access', body: { roles: [roleWith('\ud800')], tokens: [] } },
  ],
  ['has no "step"', { request: 'POST /admin/erasure', body: {} }],
  ['has no "action"', { request: 'POST /admin/loss', body: {} }],
  ['must be one of retire', { request: 'POST /admin/layout', body: { action: 'plan', store: 'us-east-1' } }],
])('rejects a request before it reaches the node: %s (%#)', async (reason, asked) => {
  expect((await send(asked)).json()).toMatchObject({ status: 400, detail: expect.stringContaining(reason) });
  expect(opened.node.namesOfCalls).toEqual([]);
});

it('tells clients which partitions a node holds', async () => {
  await send({ request: 'PUT /namespaces/shop', body: { partitionBy: 'namespace' } });
  expect((await send({ request: 'GET /namespaces/shop/partitions' })).json()).toEqual({
    id: 'shop.1',
    partitionBy: 'namespace',
    region: 'us-east',
    held: '1'.repeat(1_024),
  });
});

it('returns a separate status for each operation of a transaction, and marks a repetition', async () => {
  await send({ request: 'PUT /namespaces/shop', body: { mode: 'strong' } });
  const operations = [
    { op: 'get' },
    { op: 'check', ifNoneMatch: '*' },
    { op: 'put', value: 1 },
    { op: 'increment' },
    { op: 'get' },
    { op: 'delete' },
  ].map((one) => ({ ...one, key: 'k' }));
  const asked = {
    request: 'POST /namespaces/shop/transaction',
    headers: { 'idempotency-key': 'once' },
    body: { operations },
  };
  const results = [404, 204, 201, 200, 200, 204].map((status) => expect.objectContaining({ status, key: 'k' }));
  expect((await send(asked)).json()).toEqual({ results });
  expect((await send(asked)).json()).toMatchObject({ repeated: true });
});
