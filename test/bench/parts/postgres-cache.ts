import { loadavg } from 'node:os';
import { RespClient } from '../../support/redis/resp-client.ts';
import { type Database, startPostgres, startRedis } from '../databases.ts';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import type { LoadResult } from '../load.ts';
import { fillBenchTable } from '../pgbench.ts';
import { PlainPg } from '../plain-pg.ts';
import { processorSeconds, processorSecondsWithChildren } from '../processor-time.ts';
import { type Server, startRegion } from '../servers.ts';
import { interleave, median, spreadOf } from '../statistics.ts';
import { warmUp } from '../warm-up.ts';
import { fillBy } from '../workload.ts';
import type { Part, PartContext } from './part.ts';
import { fill } from './throughput.ts';

/** Rounds are short, so that other work on the machine affects all sides equally. */
const SECONDS = 1;
/** Cache entries must not expire during the run. */
const CACHE_TTL = '1800s';

interface Workload {
  readonly what: string;
  readonly kind: 'get' | 'put';
  readonly inFlight: number;
  /** Whether the cache is emptied before each round. */
  readonly isCold?: boolean;
}

const READS: Workload = { what: 'reads, 32 in flight', kind: 'get', inFlight: 32 };
const WRITES: Workload = { what: 'writes, 32 in flight', kind: 'put', inFlight: 32 };
/** The last one leaves the cache cold. */
const WORKLOADS: readonly Workload[] = [
  { what: 'reads, one at a time', kind: 'get', inFlight: 1 },
  READS,
  { what: 'reads, 256 in flight', kind: 'get', inFlight: 256 },
  WRITES,
  { ...READS, what: 'reads, 32 in flight, empty cache', isCold: true },
];

interface Setup {
  readonly postgres: Database;
  readonly redis: Database;
  readonly driver: PlainPg;
  readonly plain: Server;
  readonly cached: Server;
}

type Side = 'driver' | 'plain' | 'cached';

interface Round extends LoadResult {
  /** CPU time per request of the node or the application, of the database, and of the cache. */
  readonly cpuMicros: readonly number[];
  /** The share of the reads that the cache has served. NaN without any. */
  readonly hitShare: number;
}

/** Compares one node on PostgreSQL, with and without the Redis cache, with an application that uses `pg` on the same server. */
export const postgresCachePart: Part = async (context) => {
  const { session, options, say } = context;
  const stops: (() => Promise<void>)[] = [];
  const running = <One extends { stop(): Promise<void> }>(one: One): One => {
    stops.unshift(() => one.stop());
    return one;
  };
  try {
    say('starting PostgreSQL, Redis and two clusters of one node');
    const postgres = running(await startPostgres(session));
    const redis = running(await startRedis(session));
    const start = async (schema: string, more = {}): Promise<Server> => {
      const [node] = await startRegion(session, [{ store: `${postgres.url}?schema=${schema}`, ...more }]);
      return running(node as Server);
    };
    const [plain, cached] = [await start('plain'), await start('cached', { cache: `${redis.url}?ttl=${CACHE_TTL}` })];
    const setup = { postgres, redis, plain, cached, driver: running(new PlainPg(postgres)) };
    await Promise.all([fill(plain.url), fill(cached.url), fillBenchTable(postgres)]);
    say('warming up');
    for (const workload of [WRITES, READS]) {
      const { driver, ...nodes } = sidesOf(context, setup, workload);
      await driver();
      await Promise.all(
        Object.values(nodes).map((run) => warmUp(context, async () => (await run()).requestsPerSecond)),
      );
    }
    await fillBy(cached.url, 'get', '');
    const figures: Figure[] = [];
    for (const workload of WORKLOADS) {
      say(`${workload.what} (load average ${loadavg()[0]?.toFixed(1)})`);
      figures.push(...detailsOf(workload, await interleave(options.rounds, sidesOf(context, setup, workload))));
    }
    return figures;
  } finally {
    for (const stop of stops) await stop();
  }
};

function sidesOf({ load }: PartContext, setup: Setup, workload: Workload): Record<Side, () => Promise<Round>> {
  const { kind, inFlight, isCold } = workload;
  const through = ({ url, pid }: Server): Promise<Round> =>
    measure(setup, pid, () => load.run({ urls: [url], kind, connections: inFlight, seconds: SECONDS }));
  return {
    driver: () => measure(setup, process.pid, () => setup.driver.run(kind, inFlight, SECONDS)),
    plain: () => through(setup.plain),
    cached: async () => {
      if (isCold) await empty(setup.redis);
      return through(setup.cached);
    },
  };
}

async function measure(
  { postgres, redis, cached }: Setup,
  pid: number,
  run: () => Promise<LoadResult>,
): Promise<Round> {
  const cpuSeconds = (): readonly number[] =>
    [processorSeconds(pid), processorSecondsWithChildren(postgres.pid), processorSeconds(redis.pid)].map(
      (seconds) => seconds ?? Number.NaN,
    );
  const readsBefore = await cacheReads(cached);
  const before = cpuSeconds();
  const result = await run();
  const requests = result.requestsPerSecond * SECONDS;
  const cpuMicros = cpuSeconds().map((seconds, at) => ((seconds - (before[at] as number)) * 1e6) / requests);
  const { hits, all } = await cacheReads(cached);
  return { ...result, cpuMicros, hitShare: (hits - readsBefore.hits) / (all - readsBefore.all) };
}

async function cacheReads({ url }: Server): Promise<{ readonly hits: number; readonly all: number }> {
  const http = new HttpClient(1);
  const { text } = await http.send('GET', `${url}/metrics`).finally(() => http.close());
  const series = [...text.matchAll(/^meridian_cache_reads_total\{.*result="(\w+)".*\} (\S+)$/gm)];
  if (series.length === 0) throw new Error('The node reports no reads of its cache.');
  const sumOf = (some: typeof series): number => some.reduce((sum, [, , count]) => sum + Number(count), 0);
  return { hits: sumOf(series.filter(([, result]) => result === 'hit')), all: sumOf(series) };
}

async function empty({ url }: Database): Promise<void> {
  const client = new RespClient(Number(new URL(url).port));
  const reply = await client.send('FLUSHALL');
  await client.send('QUIT');
  if (reply !== '+OK') throw new Error(`Redis was not emptied: ${JSON.stringify(reply)}`);
}

function detailsOf({ what, kind }: Workload, rounds: Readonly<Record<Side, readonly Round[]>>): readonly Figure[] {
  const ratesOf = (side: Side): readonly number[] => rounds[side].map(({ requestsPerSecond }) => requestsPerSecond);
  const hitPercent = (100 * median(rounds.cached.map(({ hitShare }) => hitShare))).toFixed(0);
  const of = (side: Side, name: string, first: string, more = ''): Figure => {
    const [own, database, cache] = [0, 1, 2].map((at) =>
      median(rounds[side].map(({ cpuMicros }) => cpuMicros[at] as number)).toFixed(0),
    );
    return figure({
      part: 'postgres-cache',
      what: `${what}: ${name}`,
      unit: 'requests/s',
      measured: median(ratesOf(side)),
      spread: spreadOf(ratesOf(side)),
      beside: { what: 'plain pg', value: median(ratesOf('driver')) },
      target: undefined,
      note: `CPU time per request: ${first} ${own} µs, database ${database} µs, cache ${cache} µs${more}`,
    });
  };
  return [
    of('driver', 'plain pg', 'application'),
    of('plain', 'no cache', 'node'),
    of('cached', 'with the cache', 'node', kind === 'get' ? `; ${hitPercent}% hits` : ''),
  ];
}
