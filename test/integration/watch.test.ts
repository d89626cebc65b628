// @module-tag ci

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MeridianClient } from '@meridian/client/client';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { newClusterInShape, startInShape } from '../shapes/process-shape.ts';
import { SHAPE } from '../shapes/shapes.ts';
import type { Cluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { ask } from '../support/http.ts';
import { MeridianProcess } from '../support/meridian-process.ts';
import { Watching } from '../support/watching.ts';

const ADMIN = 'the-token-of-the-admin-of-this-test';
const headers = { authorization: `Bearer ${ADMIN}` };
const [WATCHERS_MAX, CONNECTIONS_MAX] = [60, 40];

let cluster: Cluster;
let client: MeridianClient;
let url: string;
beforeAll(async () => {
  cluster = await newClusterInShape();
  const tokens = [{ name: 'admin', sha256: createHash('sha256').update(ADMIN).digest('hex'), roles: ['admin'] }];
  const file = JSON.parse(await readFile(cluster.file, 'utf8')) as object;
  await writeFile(cluster.file, JSON.stringify({ ...file, access: { tokens } }));
  const args = ['--watchers-max', `${WATCHERS_MAX}`, '--connections-max', `${CONNECTIONS_MAX}`];
  await startInShape(cluster, { args }, ADMIN);
  [client, url] = [cluster.client('us-1', { token: ADMIN }), cluster.url('us-1')];
  await client.putNamespace('exact', { mode: 'strong' });
});
afterAll(() => cluster?.remove());

describe.each(['default', 'exact'])('in the namespace %s', (namespace) => {
  it.concurrent('a watch has the state, then changes and expiries, and goes on from a cursor', async () => {
    await client.put('a/1', 1, { namespace });
    using all = new Watching(client.watch('a/', { namespace }));
    const { cursor } = await all.until('ready');
    await client.put('other', 0, { namespace });
    await client.put('a/2', 2, { namespace, ttlSeconds: 1 });
    await all.until('delete', 'a/2');
    await client.delete('a/1', { namespace });
    await all.until('delete', 'a/1');
    expect(all.events).toMatchObject([
      { type: 'reset', reason: 'start' },
      { type: 'put', key: 'a/1', value: 1 },
      { type: 'ready' },
      { type: 'put', key: 'a/2', value: 2 },
      { type: 'delete', key: 'a/2', expired: true },
      { type: 'delete', key: 'a/1', expired: false },
    ]);
    using later = new Watching(client.watch('a/', { namespace, cursor }));
    await later.until('ready');
    expect(later.events.map(({ type, key }) => `${type} ${key}`).sort()).toEqual([
      'delete a/1',
      'delete a/2',
      'ready undefined',
    ]);
  });

  it.concurrent('a mirror shows the writes of its own client at once', async () => {
    const mirror = await client.mirror('m/', { namespace });
    expect(await client.put('m/1', { n: 1 }, { namespace })).toMatchObject({ mirrored: true });
    await client.increment('m/1', { n: 2 }, { namespace });
    expect([...mirror]).toEqual([['m/1', { n: 3 }]]);
    await client.delete('m/1', { namespace });
    expect(mirror.has('m/1')).toBe(false);
    mirror.close();
  });

  it.concurrent('a read waits for a value, and with a tag for another one', async () => {
    const read = (wait: string, tag?: string | null) =>
      ask(`${url}/namespaces/${namespace}/kv/w?wait=${wait}`, {
        headers: { ...headers, 'if-none-match': tag ?? undefined },
      });
    expect((await read('50ms')).status).toBe(404);
    const [first] = await Promise.all([read('1m'), sleep(100).then(() => client.put('w', 1, { namespace }))]);
    const tag = first.headers.get('etag');
    expect([first.body?.value, (await read('50ms', tag)).status]).toEqual([1, 304]);
    const [next] = await Promise.all([read('1m', tag), sleep(100).then(() => client.put('w', 2, { namespace }))]);
    expect(next.body?.value).toBe(2);
  });
});

it('resets a corrupt cursor only with `onReset`, and rejects one of other keys and text that is none', async () => {
  using first = new Watching(client.watch('c/'));
  const cursor = (await first.until('ready')).cursor ?? '';
  await expect(client.watch('c/', { cursor: `A${cursor}` }).next()).rejects.toMatchObject({
    code: 'CHANGES_FORGOTTEN',
  });
  using corrupt = new Watching(client.watch('c/', { cursor: `A${cursor}`, onReset: () => {} }));
  await corrupt.until('ready');
  expect(corrupt.resets).toEqual(['cursor']);
  await expect(client.watch('d/', { cursor }).next()).rejects.toMatchObject({ code: 'INVALID_CURSOR' });
  await expect(client.watch('c/', { cursor: '17' }).next()).rejects.toMatchObject({ code: 'INVALID_CURSOR' });
});

it('lets a worker get ahead that takes one event on each connection', async () => {
  using first = new Watching(client.watch('step/'));
  let { cursor } = await first.until('ready');
  const keys = ['step/1', 'step/2', 'step/3'];
  for (const key of keys) await client.put(key, 1);
  const taken: (string | undefined)[] = [];
  while (!keys.every((key) => taken.includes(key)))
    for await (const event of client.watch('step/', { cursor })) {
      taken.push(event.key);
      cursor = event.cursor;
      break;
    }
  // With several replicas, events may repeat or come in another order, as the guide says.
  expect(SHAPE ? [...new Set(taken.filter(Boolean))].sort((a, b) => a!.localeCompare(b!)) : taken).toEqual(keys);
});

it('rejects calls that would silently watch other keys than were meant', () => {
  const watch = client.watch.bind(client) as (...given: unknown[]) => unknown;
  for (const given of [[{ key: undefined }], [/a/], [['a', 'b']], ['a/', {}, () => 1]])
    expect(() => watch(...given)).toThrow(/`watch`/);
});

it('ends the watch of a revoked token before the next event', async () => {
  const { id, token } = await client.createToken('watcher', { roles: ['reader'] });
  using watching = new Watching(cluster.client('us-1', { token }).watch('secret/'));
  await watching.until('ready');
  await client.revokeToken(id);
  await client.put('secret/plan', 1);
  expect(await watching.ended).toMatchObject({ code: 'UNAUTHENTICATED' });
  expect(watching.state.size).toBe(0);
});

it('gives a lock to one at a time, with rising fences', async () => {
  const turns: string[] = [];
  const fences = await Promise.all(
    [1, 2, 3].map(() =>
      client.lock('turn', { namespace: 'exact' }, async ({ fence }) => {
        turns.push('in');
        const busy = client.lock('turn', { namespace: 'exact', waitMs: 0 }, () => turns.push('twice'));
        await expect(busy).rejects.toMatchObject({ code: 'LOCK_BUSY' });
        turns.push('out');
        return fence;
      }),
    ),
  );
  expect([turns.join(' '), new Set(fences).size]).toEqual(['in out in out in out', 3]);
  await expect(client.lock('turn', {}, () => 1)).rejects.toThrow('A lock needs a namespace of mode strong');
});

// The TTL is long because a holder rightly gives up its lock if the machine stalls for more than half of it.
it('renews a lock, and aborts the work once somebody has taken its key', async () => {
  const exact = { namespace: 'exact' };
  const expiryMs = async () => Date.parse((await client.get('job', exact))?.expiresAt ?? '');
  const working = client.lock('job', { ...exact, ttlSeconds: 30 }, async ({ signal }) => {
    const firstMs = await expiryMs();
    await eventually(async () => (await expiryMs()) > firstMs, { what: 'a later expiry' });
    expect(signal.aborted).toBe(false);
    await client.put('job', 'taken', exact);
    await once(signal, 'abort');
  });
  await expect(working).rejects.toMatchObject({
    code: 'LOCK_LOST',
    message: expect.stringContaining('somebody else has changed it'),
  });
  expect((await client.get('job', exact))?.value).toBe('taken');
});

it('prints changes on the command line', async () => {
  const env = { MERIDIAN_TOKEN: ADMIN, MERIDIAN_ENDPOINT: url };
  await client.put('cli/1', { on: true });
  const watch = new MeridianProcess(['watch', 'cli/'], { folder: cluster.directory, env });
  await watch.waitFor('the state', () => watch.stdout.length === 1);
  await client.delete('cli/1');
  await watch.waitFor('the change', () => watch.stdout.length === 2);
  await client.put('cli/2', { id: 12345678901234567891n });
  await watch.waitFor('the large number', () => watch.stdout.length === 3);
  await watch.stop();
  expect(watch.stdout).toEqual(['put\tcli/1\t{"on":true}', 'delete\tcli/1', 'put\tcli/2\t{"id":12345678901234567891}']);
});

it('takes more watchers than connections, rejects further ones, still takes writes, and shares the places', async () => {
  const closing = new AbortController();
  const watch = (prefix = '') => fetch(`${url}${prefix}/watch?key=k`, { headers, signal: closing.signal });
  await eventually(
    async () => /^meridian_watchers\S* 0$/m.test(await (await fetch(`${url}/metrics`, { headers })).text()),
    { what: 'no watchers' },
  );
  const open: Response[] = [];
  while (open.length <= WATCHERS_MAX) open.push(await watch());
  expect(open.map(({ status }) => status)).toEqual([...Array<number>(WATCHERS_MAX).fill(200), 429]);
  await Promise.all([1, 2, 3, 4].map((n) => client.put('k', n)));

  // Another namespace gets up to half of the places, from the latest watchers.
  const others: Response[] = [];
  while (others.length <= WATCHERS_MAX / 2) others.push(await watch('/namespaces/exact'));
  expect(others.map(({ status }) => status)).toEqual([...Array<number>(WATCHERS_MAX / 2).fill(200), 429]);
  expect(await open[WATCHERS_MAX - 1]?.text()).toMatch(/event: error\n.*RATE_LIMITED/);
  closing.abort();
});
