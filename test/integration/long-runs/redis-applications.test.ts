// @module-tag release/clients

// Runs each application of test/apps/redis-apps on an eventual namespace in one region, and on a strong one from two regions.

import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { php } from '../../support/php.ts';
import { pythonWithRedisClients, requireSystemPackage } from '../../support/system-packages.ts';
import { type Command, startWebProgram, type WebProgram } from '../../support/web-program.ts';

const APPS = join(import.meta.dirname, '../../apps/redis-apps');
/**
 * Each application runs in two processes, which use these nodes. An eventual namespace decides about locks and limits in
 * each region by itself, so there both processes are in one region.
 */
const NODES = {
  eventual: ['eu-1', 'eu-1'],
  'two-stores': ['ap-1', 'ap-2'],
  'three-stores': ['us-1', 'us-3'],
  strong: ['us-1', 'eu-1'],
} as const;

let cluster: Cluster;
let ports: ReadonlyMap<string, number>;

beforeAll(async () => {
  cluster = await newCluster({ us: ['us-1', 'us-2', 'us-3'], eu: ['eu-1'], ap: ['ap-1', 'ap-2'] });
  // On a busy machine, the first script can wait some seconds for its thread.
  ports = await cluster.startAllWithRedis(() => ({ args: ['--request-timeout-ms', '30000'] }));
  await cluster.client('us-1').putNamespace('eventual', { conflict: 'lww' });
  await cluster
    .client('us-1')
    .putNamespace('three-stores', { conflict: 'lww', placement: { us: 2 }, partitionBy: 'namespace' });
  // Each store has half of the keys, and the frameworks wrap their batches in MULTI.
  await cluster
    .client('ap-1')
    .putNamespace('two-stores', { conflict: 'lww', placement: { ap: 1 }, partitionBy: 'tag', atomicOnly: false });
  await cluster.client('us-1').putNamespace('strong', { mode: 'strong' });
  await cluster.client('eu-1').putNamespace('strong', { mode: 'strong' });
});
afterAll(() => cluster?.remove());

/** One process of an application. */
class Site {
  readonly #url: string;

  constructor(url: string) {
    this.#url = url;
  }

  async request(path: string, cookie = ''): Promise<{ status: number; text: string; cookie: string }> {
    const response = await fetch(`${this.#url}/${path}`, { headers: { cookie } });
    const [newCookie = ''] = response.headers.get('set-cookie')?.split(';') ?? [];
    return { status: response.status, text: await response.text(), cookie: newCookie };
  }

  /** Returns the JSON of a request that must succeed. */
  async get(path: string, cookie = ''): Promise<unknown> {
    const { status, text } = await this.request(path, cookie);
    if (status !== 200) throw new Error(`${path} has the status ${status}: ${text}`);
    return JSON.parse(text);
  }
}

type Sites = readonly [Site, Site];

function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at + 1);
}

function sorted(numbers: readonly unknown[]): number[] {
  return numbers.map(Number).sort((one, other) => one - other);
}

/** Both processes work at the same time, each on one request after the other. */
async function inBoth<T>(sites: Sites, timesEach: number, request: (site: Site) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  await Promise.all(
    sites.map(async (site) => {
      for (const _ of upTo(timesEach)) results.push(await request(site));
    }),
  );
  return results;
}

function expectFiveOfFiftyToPass(statuses: readonly number[]): void {
  expect(sorted(statuses)).toEqual([...Array(5).fill(200), ...Array(45).fill(429)]);
}

async function expectNoVisitToBeLost(sites: Sites): Promise<void> {
  const { cookie } = await sites[0].request('visit');
  expect(sorted([1, ...(await inBoth(sites, 10, (site) => site.get('visit', cookie)))])).toEqual(upTo(21));
}

/** The tests of the routes that Django and Laravel both have. */
function itServesCacheSessionsAndLocks(sites: () => Sites): void {
  it('writes, reads and deletes batches', async () => {
    const [one, other] = sites();
    await one.get('put-many?a=red&b=green&c=blue');
    expect(await other.get('get-many?keys=a,b,none,c')).toEqual(['red', 'green', null, 'blue']);
    await other.get('forget?keys=a,b');
    expect(await one.get('get-many?keys=a,b,c')).toEqual([null, null, 'blue']);
    await one.get('clear');
    expect(await other.get('get-many?keys=c')).toEqual([null]);
  });

  it('counts 400 increments from two processes, and gives out each number once', async () => {
    expect(sorted(await inBoth(sites(), 1, (site) => site.get('add?key=hits&value=0')))).toEqual([0, 1]);
    const counts = await inBoth(sites(), 1, (site) => site.get('increment?key=hits&times=200'));
    expect(sorted(counts.flat())).toEqual(upTo(400));
    expect(sorted((await sites()[0].get('get-many?keys=hits')) as unknown[])).toEqual([400]);
  });

  it('shares a session between processes, until the user logs out', async () => {
    const [one, other] = sites();
    const { cookie } = await one.request('visit');
    expect([await other.get('visit', cookie), await one.get('visit', cookie)]).toEqual([2, 3]);
    await one.get('log-out', cookie);
    expect(await other.get('visit', cookie)).toBe(1);
  });

  it('gives a lock to one owner, and to the next when that one has released it', async () => {
    const [one, other] = sites();
    expect([await one.get('lock?owner=ada'), await other.get('lock?owner=bob')]).toEqual([true, false]);
    expect([await other.get('release?owner=bob'), await one.get('release?owner=ada')]).toEqual([false, true]);
    expect([await other.get('lock?owner=bob'), await other.get('release?owner=bob')]).toEqual([true, true]);
  });
}

describe.each(['eventual', 'two-stores', 'three-stores', 'strong'] as const)('one %s namespace', (mode) => {
  const urlOf = (node: string) => `redis://${mode}:any@127.0.0.1:${ports.get(node)}`;

  /** Runs an application during the present suite. */
  function running(commandFor: (address: string) => Command, path = ''): () => Sites {
    const programs: WebProgram[] = [];
    beforeAll(async () => {
      for (const node of NODES[mode]) {
        const withUrl = ({ program, args, env }: Command) => ({
          program,
          args,
          env: { ...env, REDIS_URL: urlOf(node) },
        });
        programs.push(await startWebProgram((address) => withUrl(commandFor(address))));
      }
    });
    afterAll(() => Promise.all(programs.map((program) => program.stop())));
    const site = (at: number) => new Site(`${programs[at]?.url}${path}`);
    return () => [site(0), site(1)];
  }

  function runningPhp(file: string): () => Sites {
    return running((address) => {
      const { program, args, env } = php();
      return { program, args: [...args, '-S', address, '-t', APPS], env };
    }, `/${file}`);
  }

  describe.each(['django_redis.cache.RedisCache', 'django.core.cache.backends.redis.RedisCache'])(
    'Django with %s',
    (backend) => {
      const sites = running((address) => ({
        program: pythonWithRedisClients(),
        args: [join(APPS, 'django_app.py'), address],
        env: { CACHE_BACKEND: backend },
      }));

      itServesCacheSessionsAndLocks(sites);

      it.each(['fixed-window', 'sliding-window-counter'])('lets 5 of 50 attempts pass the %s of limits', async (by) => {
        expectFiveOfFiftyToPass(
          await inBoth(sites(), 25, async (site) => (await site.request(`limited?by=${by}`)).status),
        );
      });

      it('raises an error for the moving window of limits, which needs a list', async () => {
        await expect(sites()[0].get('limited?by=moving-window')).rejects.toThrow(/ResponseError.*no lists/);
      });
    },
  );

  describe('Laravel', () => {
    const sites = runningPhp('laravel.php');

    itServesCacheSessionsAndLocks(sites);

    it('flushes the values of one tag', async () => {
      const [one, other] = sites();
      const paths = ['tag=people&key=ada', 'tag=people&key=bob', 'tag=places&key=rome'];
      const values = () => Promise.all(paths.map((path) => one.get(`get-tagged?${path}`)));
      for (const path of paths) await one.get(`put-tagged?${path}`);
      expect(await values()).toEqual(['kept', 'kept', 'kept']);
      await other.get('flush-tag?tag=people');
      expect(await values()).toEqual([null, null, 'kept']);
    });

    it('loses no visit of a session that blocks', () => expectNoVisitToBeLost(sites()));

    // Laravel checks and counts in two steps, so attempts at the same time can pass its limit, also on Redis.
    it.each(['throttled', 'throttled-with-redis'])('lets 5 of 50 attempts pass the route %s', async (path) => {
      const statuses: number[] = [];
      for (const _ of upTo(25)) for (const site of sites()) statuses.push((await site.request(path)).status);
      expectFiveOfFiftyToPass(statuses);
    });

    it('raises an error for a queue, which needs a list', async () => {
      await expect(sites()[0].get('queue')).rejects.toThrow(/RedisException.*no lists/);
    });
  });

  describe('Symfony', () => {
    const sites = runningPhp('symfony.php');

    it.each(['RedisTagAwareAdapter', 'TagAwareAdapter'])('deletes by key and by tag with %s', async (adapter) => {
      const [one, other] = sites();
      const present = () => one.get(`present?adapter=${adapter}&keys=ada,bob,eve,rome`);
      expect(await one.get(`put?adapter=${adapter}&tag=people&keys=ada,bob,eve`)).toBe(true);
      expect(await one.get(`put?adapter=${adapter}&tag=places&keys=rome`)).toBe(true);
      expect(await other.get(`delete?adapter=${adapter}&keys=ada`)).toBe(true);
      expect(await present()).toEqual(['bob', 'eve', 'rome']);
      expect(await other.get(`invalidate?adapter=${adapter}&tag=people`)).toBe(true);
      expect(await present()).toEqual(['rome']);
    });

    const largeTag = `tag=pages&keys=${upTo(150)
      .map((number) => `page${number}`)
      .join()}`;

    it.each(['RedisTagAwareAdapter', 'TagAwareAdapter'])('invalidates a tag of 150 values with %s', async (adapter) => {
      const [one, other] = sites();
      expect(await one.get(`put?adapter=${adapter}&${largeTag}`)).toBe(true);
      expect(await other.get(`present?adapter=${adapter}&${largeTag}`)).toHaveLength(150);
      expect(await other.get(`invalidate?adapter=${adapter}&${largeTag}`)).toBe(true);
      expect(await one.get(`present?adapter=${adapter}&${largeTag}`)).toEqual([]);
    });

    it('raises an error for its lock, which needs a sorted set', async () => {
      await expect(sites()[0].get('lock')).rejects.toThrow(/LockAcquiringException.*no sorted sets/);
    });
  });

  describe('sessions of PHP', () => {
    const sites = runningPhp('session.php');

    it('lose no visit, because they are locked', () => expectNoVisitToBeLost(sites()));
  });

  it('shows its keys to redis_exporter', async () => {
    requireSystemPackage('prometheus-redis-exporter');
    const namespace = `counted-${mode}`;
    await cluster.client('us-1').putNamespace(namespace, { mode: mode === 'strong' ? mode : 'eventual' });
    const client = cluster.client('us-1', { namespace });
    await Promise.all(upTo(30).map((number) => client.put(`key${number}`, number)));
    const exporter = await startWebProgram((address) => ({
      program: 'prometheus-redis-exporter',
      args: ['-web.listen-address', address, '-redis.addr', `redis://127.0.0.1:${ports.get('eu-1')}`],
      env: { REDIS_USER: namespace, REDIS_PASSWORD: 'any' },
    }));
    onTestFinished(() => exporter.stop());
    const metrics = async () => (await new Site(exporter.url).request('metrics')).text.split('\n');
    await expect
      .poll(metrics, { interval: 200 })
      .toEqual(expect.arrayContaining(['redis_up 1', 'redis_db_keys{db="db0"} 30']));
  });
});
