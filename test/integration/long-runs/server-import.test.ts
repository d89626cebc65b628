// @module-tag release/clients

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createClient } from '@redis/client';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { MeridianProcess, runMeridian } from '../../support/meridian-process.ts';
import { type RedisOptions, RedisServerProcess } from '../../support/redis/redis.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';

let cluster: Cluster;
let redisPort: number;
beforeAll(async () => {
  cluster = await newCluster({ home: ['home'] });
  redisPort = await freeBasePort(1);
  await cluster.start('home', { args: ['--redis-listen', `127.0.0.1:${redisPort}`] });
});
afterAll(() => cluster.remove());

const argsOf = (url: string, namespace: string, ...more: string[]) => [
  'import',
  url,
  '--endpoint',
  cluster.url('home'),
  '--namespace',
  namespace,
  ...more,
];
const importFrom = (...args: Parameters<typeof argsOf>) => runMeridian(argsOf(...args), { folder: cluster.directory });

async function newNamespace(name: string) {
  await cluster.client('home').putNamespace(name, {});
  return cluster.client('home', { namespace: name });
}

async function newRedis(options: RedisOptions) {
  const server = await RedisServerProcess.start(options);
  onTestFinished(() => server.stop());
  return server;
}

describe('an import from a running Redis', () => {
  it('says what cannot move, moves the rest with its times of expiry, and only reads', async () => {
    const source = await newRedis({ password: 'p4ss' });
    const binary = Buffer.of(0, 255, 128);
    for (const command of [
      ['SET', 'text', 'grüß'],
      ['SET', 'number', '41'],
      ['SET', 'empty', ''],
      ['SET', 'bytes', binary],
      ['SET', 'ends', 'soon', 'EX', '500'],
      ['HSET', 'hash', 'name', 'Ada', binary, binary, '__proto__', '1'],
      ['SADD', 'set', 'a', '7'],
      ['EXPIRE', 'set', '900'],
      ['RPUSH', 'queue', 'job'],
      ['SETRANGE', 'huge', '40000000', 'x'],
      ['SET', binary, 'x'],
      ['ACL', 'SETUSER', 'reader', 'on', '>r', '~*', '+@read', '+@connection', '+info'],
    ])
      await source.command(...(command as string[]));
    const client = await newNamespace('moved');
    const url = `redis://reader:r@127.0.0.1:${source.port}`;

    const rejected = await importFrom(url, 'moved');
    expect(rejected.code).toBe(1);
    expect(rejected.stderr.join('\n')).toMatch(/10 keys, of which 3 cannot move.*Nothing was written/s);
    expect(rejected.stderr.join('\n')).toMatch(/lists.*queue/);
    expect((await client.listPage({})).items).toEqual([]);

    await client.put('older', 1);
    const { code, stdout } = await importFrom(url, 'moved', '--skip-unmovable', '--json');
    expect(JSON.parse(stdout.join())).toMatchObject({
      written: 7,
      skipped: 3,
      compared: 7,
      differing: 0,
      onlyInMeridian: 1,
    });
    expect(code).toBe(0);
    const moved = await createClient({ url: `redis://moved:any@127.0.0.1:${redisPort}` }).connect();
    onTestFinished(() => moved.destroy());
    expect(await moved.mGet(['text', 'empty'])).toEqual(['grüß', '']);
    expect(await moved.incr('number')).toBe(42);
    const again = await importFrom(url, 'moved', '--skip-unmovable');
    expect(again.stderr.join()).toMatch(/already exist in Meridian: 7 .*--replace/);
    expect(await moved.get('number')).toBe('42');
    expect((await importFrom(url, 'moved', '--skip-unmovable', '--replace')).code).toBe(0);
    expect(await moved.get('number')).toBe('41');
    expect([...((await client.getRaw('bytes'))?.bytes ?? [])]).toEqual([...binary]);
    expect(await moved.sendCommand(['HSTRLEN', 'hash', binary])).toBe(3);
    expect(await moved.hmGet('hash', ['name', '__proto__'])).toEqual(['Ada', '1']);
    expect((await moved.sMembers('set')).sort()).toEqual(['7', 'a']);
    for (const key of ['ends', 'set', 'text'])
      expect(Math.abs((await moved.ttl(key)) - Number(await source.command('TTL', key)))).toBeLessThan(5);
  });

  it('names and prunes what was deleted since a trial, and is done only when every region has it all', async () => {
    const [source, two] = [await newRedis({}), await newCluster({ us: ['us-1'], eu: ['eu-1'] }, 300)];
    onTestFinished(() => two.remove());
    await two.startAll({ args: ['--wan-lab'] });
    const run = async (...flags: string[]) => {
      const { code, stderr } = await runMeridian(['import', source.url, '--endpoint', two.url('us-1'), ...flags], {
        folder: two.directory,
      });
      return [code, stderr.join('\n')] as const;
    };
    const inEurope = async () => (await two.client('eu-1').listPage({})).items.map(({ key }) => key);
    const ended = ['1', '2', '3', '4', '5'];
    await source.command('MSET', ...[...ended, 'stays'].flatMap((key) => [key, 'in']));
    expect(await run()).toEqual([0, expect.stringContaining('in every region')]);
    expect(await inEurope()).toEqual([...ended, 'stays']);
    await source.command('DEL', ...ended);
    const [, planned] = await run('--prune', '--dry-run');
    const named = readFileSync(join(two.directory, /All are in (\S+)\./.exec(planned)?.[1] ?? ''), 'utf8');
    expect([named, (await inEurope()).length]).toEqual([ended.map((key) => `"${key}"\n`).join(''), 6]);
    expect((await run('--replace', '--prune'))[0]).toBe(0);
    expect(await inEurope()).toEqual(['stays']);
    const mistyped = await runMeridian(
      ['import', `redis://127.0.0.1:${source.port}/5`, '--endpoint', two.url('us-1'), '--prune'],
      { folder: two.directory },
    );
    expect([mistyped.code, await inEurope()]).toEqual([1, ['stays']]);
    await two.process('eu-1').kill();
    expect(await run('--replace')).toEqual([1, expect.stringContaining('the region eu, which could not be queried')]);
  });

  it.each(['redis+cluster://app:s3cret@127.0.0.1:1', 'app:s3cret@127.0.0.1:1', 'REDIS://:s3cret@127.0.0.1:1'])(
    'does not repeat the password of %s',
    async (url) => {
      const { code, stderr } = await importFrom(url, 'default');
      expect([code, stderr.join().includes('s3cret')]).toEqual([2, false]);
    },
  );

  it('goes on where it was killed', async () => {
    const source = await newRedis({ settings: ['--enable-debug-command', 'yes'] });
    await source.command('DEBUG', 'POPULATE', '60000');
    await newNamespace('resumed');
    const bookmarks = () => readdirSync(cluster.directory).filter((name) => /import.*\.json$/.test(name));
    const first = new MeridianProcess(argsOf(source.url, 'resumed'), { folder: cluster.directory });
    await eventually(async () => bookmarks().length > 0, { what: 'a first page', everyMs: 5 });
    await first.kill();
    const { code, stdout } = await importFrom(source.url, 'resumed', '--json');
    const summary = JSON.parse(stdout.join());
    expect(summary).toMatchObject({ compared: 60_000, differing: 0 });
    expect(summary.written).toBeLessThan(60_000);
    expect([code, bookmarks()]).toEqual([0, []]);
  });

  it('names the cause of a wrong password, and does not print it', async () => {
    const source = await newRedis({ password: 'p4ss' });
    const { code, stderr } = await importFrom(`redis://:s3cret@127.0.0.1:${source.port}`, 'default');
    expect(code).not.toBe(0);
    expect(stderr.join()).toMatch(/WRONGPASS|password/);
    expect(stderr.join()).not.toContain('s3cret');
  });
});

describe('an import from a running etcd', () => {
  it('moves the keys under a prefix, with what is left of their leases, and logs in', async () => {
    requireSystemPackage('etcd');
    const port = await freeBasePort(2);
    const [url, peers] = [`http://127.0.0.1:${port}`, `http://127.0.0.1:${port + 1}`];
    const directory = join(cluster.directory, 'etcd');
    const flags = {
      'data-dir': directory,
      'listen-client-urls': url,
      'advertise-client-urls': url,
      'listen-peer-urls': peers,
      'initial-advertise-peer-urls': peers,
      'initial-cluster': `default=${peers}`,
    };
    const etcd = spawn(
      'etcd',
      Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
      { stdio: 'ignore' },
    );
    onTestFinished(async () => {
      etcd.kill('SIGKILL');
      await once(etcd, 'exit');
    });
    const call = async (path: string, body: object) => {
      const response = await fetch(`${url}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) });
      expect(response.status).toBe(200);
      return (await response.json()) as { ID?: string };
    };
    const { ID } = await eventually(() => call('lease/grant', { TTL: 600 }), { what: 'the start of etcd' });
    const put = (key: string, value: string, lease?: string) => ({
      request_put: { key: btoa(key), value: btoa(value), lease },
    });
    await call('kv/txn', { success: [put('/app/leader', 'a', ID), put('/app/empty', ''), put('/other', 'x')] });
    await call('kv/txn', { success: Array.from({ length: 100 }, (_, at) => put(`/app/n/${at}`, `{"at":${at}}`)) });
    await call('auth/user/add', { name: 'root', password: 'p4ss' });
    await call('auth/role/add', { name: 'root' });
    await call('auth/user/grant', { user: 'root', role: 'root' });
    await call('auth/enable', {});
    const client = await newNamespace('config');

    expect((await importFrom(`etcd://127.0.0.1:${port}`, 'config')).stderr.join()).toContain(
      'Log in with etcd://user:password@',
    );
    const { code, stdout } = await importFrom(`etcd://root:p4ss@127.0.0.1:${port}?prefix=/app/`, 'config', '--json');
    expect([code, JSON.parse(stdout.join())]).toMatchObject([0, { written: 102, compared: 102, differing: 0 }]);
    expect((await client.get('/app/n/99'))?.value).toBe('{"at":99}');
    expect(await client.get('/other')).toBeUndefined();
    const leftMs = Date.parse((await client.get('/app/leader'))?.expiresAt ?? '') - Date.now();
    expect(leftMs).toBeGreaterThan(400_000);
    expect(leftMs).toBeLessThan(601_000);
  });
});
