// A session token implies the level `session` in every call that takes one.

import { ACCEPT_REQUESTING_TICKET } from '@meridian/core/base/write-id';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { cutOffRegion } from '../../../node/cluster.testing.ts';
import { TWO_REGIONS } from '../../../node/simulated-node.testing.ts';
import { JSON_HEADERS, openHttp } from '../../http.testing.ts';

const opened = await openHttp({ cluster: { regions: TWO_REGIONS } });
const { port } = await opened.http.listen('127.0.0.1', 0);
afterAll(() => opened.http.stop(0));

/** Names a write of `login` that the serving region lacks, and cannot get. */
let token: string;
beforeEach(async () => {
  await opened.reset();
  await opened.put('/namespaces/cache', { conflict: 'lww' });
  await opened.put('/namespaces/locks', { mode: 'strong' });
  token = await opened.node.onCluster(async (cluster) => {
    await cluster.settle();
    cutOffRegion(cluster, 'eu-central');
    const { head } = await cluster.put('eu-central-1', 'login', 'ada', { in: 'cache' });
    // A forwarded request names the cause only once the other region counts as down.
    await cluster.time.sleep(6_000);
    return head.session;
  });
});

const GET = { op: 'get', key: 'login' };
const CALLS: Readonly<Record<string, readonly [method: string, path: string, body?: unknown]>> = {
  getValue: ['GET', '/kv/login?'],
  'getValue, raw': ['GET', '/kv/login?raw'],
  'getValue, waiting': ['GET', '/kv/login?wait=1s'],
  putValue: ['PUT', '/kv/login?', { value: 1 }],
  createValue: ['POST', '/kv/?', { key: 'login', value: 1 }],
  patchValue: ['PATCH', '/kv/login?', { increment: 1 }],
  deleteValue: ['DELETE', '/kv/login?'],
  listKeys: ['GET', '/kv/?prefix=log'],
  deletePrefix: ['DELETE', '/kv/?prefix=log'],
  'deletePrefix, as a dry run': ['DELETE', '/kv/?prefix=log&dryRun=true'],
  'batch, reading': ['POST', '/kv/batch?', { operations: [GET] }],
  'batch, writing': ['POST', '/kv/batch?', { operations: [{ op: 'delete', key: 'login' }] }],
  getLedger: ['GET', '/ledger?key=login'],
  restoreFromLedger: ['POST', '/ledger/restore?', { key: 'login', id: 'none' }],
};

async function send(method: string, path: string, body: unknown, headers: Record<string, string>): Promise<string> {
  const sent =
    body === undefined ? { headers } : { headers: { ...JSON_HEADERS, ...headers }, payload: JSON.stringify(body) };
  return (await opened.call(method, `/namespaces/${path}`, sent)).body;
}

describe.each(Object.entries(CALLS))('%s', (_name, [method, path, body]) => {
  it("waits for the session's writes, unless the request names another level or is the TypeScript client's", async () => {
    const header = { 'Meridian-Session': token };
    const outcomes = [
      await send(method, `cache${path}`, body, header),
      await send(method, `cache${path}&consistency=eventual`, body, header),
      await send(method, `cache${path}`, body, { ...header, accept: ACCEPT_REQUESTING_TICKET }),
    ];
    expect(outcomes.map((text) => text.includes('SESSION_NOT_COVERED'))).toEqual([true, false, false]);
  });
});

it('has all calls on keys in its table', async () => {
  type Operation = { readonly operationId: string; readonly tags: readonly string[] };
  const { paths } = (await opened.call('GET', '/openapi.json')).json<{
    paths: Record<string, Record<string, Operation>>;
  }>();
  const onKeys = Object.values(paths)
    .flatMap((methods) => Object.values(methods))
    .filter(({ tags }) => tags.includes('Keys and values'))
    .map(({ operationId }) => operationId.replace('InNamespace', ''));
  const tested = [...Object.keys(CALLS).map((name) => name.split(',')[0]), 'watch', 'transaction'];
  expect(tested).toEqual(expect.arrayContaining(onKeys));
});

it('applies to the `sessions` of a batch, which leave no use for the header', async () => {
  const body = { operations: [{ ...GET, call: { session: 1 } }], sessions: ['', token] };
  const text = await (
    await fetch(`http://127.0.0.1:${port}/namespaces/cache/kv/batch`, {
      method: 'POST',
      headers: JSON_HEADERS,
      body: JSON.stringify(body),
    })
  ).text();
  expect(text).toContain('SESSION_NOT_COVERED');
  expect(JSON.parse(await send('POST', 'cache/kv/batch', body, { 'Meridian-Session': token }))).toMatchObject({
    code: 'INVALID_PARAMETER',
    parameter: 'Meridian-Session',
  });
});

it.each(['key=login', 'prefix=log'])("starts a watch of %s only with the session's writes", async (scope) => {
  const url = `http://127.0.0.1:${port}/namespaces/cache/watch?${scope}`;
  const watch = () => fetch(url, { headers: { 'Meridian-Session': token } });
  const rejected = await watch();
  expect(rejected.status).toBe(503);
  expect(await rejected.json()).toMatchObject({ code: 'SESSION_NOT_COVERED' });

  await opened.node.onCluster(async (cluster) => {
    cluster.heal();
    await cluster.settle();
  });
  const started = watch();
  await opened.node.onCluster((cluster) => cluster.settle());
  const response = await started;
  expect(response.status).toBe(200);
  await response.body?.cancel();
});

it('changes nothing in a strong namespace', async () => {
  await opened.node.onCluster(async (cluster) => {
    cluster.heal();
    await cluster.settle();
  });
  const headers = { 'Meridian-Session': token, 'Meridian-Receipt': '1' };
  const put = { operations: [{ op: 'put', key: 'door', value: 1 }] };
  expect(JSON.parse(await send('POST', 'locks/transaction', put, headers))).toHaveProperty('results');
  await opened.node.onCluster((cluster) => cluster.time.sleep(15_000));
  const levelOf = async (path: string, session = token) => {
    const sent = { headers: { ...headers, 'Meridian-Session': session } };
    const response = await opened.call('GET', `/namespaces/locks/kv/${path}`, sent);
    return JSON.parse(String(response.headers['meridian-receipt'])).level;
  };
  expect([await levelOf('door'), await levelOf('?prefix=d')]).toEqual(['strong', 'strong']);
  expect(await levelOf('door?max-staleness=1m')).toBe(await levelOf('door?max-staleness=1m', ''));
});

it.each([
  ['/kv/?prefix=a', 'If-Match', '"v1.1"'],
  ['/watch', 'If-Match', '"v1.1"'],
  ['/watch', 'Meridian-Max-Staleness', '5s'],
  ['/ledger?key=a', 'If-Match', '"v1.1"'],
  ['/ledger?key=a', 'Meridian-Max-Staleness', '5s'],
])('GET %s rejects %s, which it cannot honour', async (path, parameter, value) => {
  const response = await fetch(`http://127.0.0.1:${port}/namespaces/cache${path}`, { headers: { [parameter]: value } });
  expect(response.status).toBe(400);
  expect(await response.json()).toMatchObject({ code: 'INVALID_PARAMETER', parameter });
});
