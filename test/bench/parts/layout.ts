import { setTimeout as sleep } from 'node:timers/promises';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { runOpenLoad } from '../open-loop.ts';
import { type GrowingRegion, type Server, startGrowingRegion } from '../servers.ts';
import { keysHeld } from '../wan.ts';
import { writeKeys } from '../workload.ts';
import type { Part, PartContext } from './part.ts';

const TARGET_KEYS_PER_SECOND = 30_000;
/** Stores in the region that serves requests meanwhile. */
const STORES = 4;
const REQUESTS_PER_SECOND = 200;
const CONNECTIONS = 50;
const POLL_MS = 10;
const STABLE_POLL_MS = 200;
const CHANGE_MS_MAX = 120_000;

/** Adds a store to a region: once where nothing else runs, and once while clients read and write. */
export const layoutPart: Part = async (context) => [
  ...(await fillingFigures(context)),
  ...(await liveFigures(context)),
];

async function withRegion<Result>(
  { session, options }: PartContext,
  stores: number,
  work: (region: GrowingRegion, http: HttpClient) => Promise<Result>,
): Promise<Result> {
  const region = await startGrowingRegion(session, stores);
  const http = new HttpClient(8);
  try {
    await writeKeys(http, urlOf(region), 'key-', options.movingKeys);
    return await work(region, http);
  } finally {
    http.close();
    await Promise.all(region.servers.map((server) => server.stop()));
  }
}

/** The second store of a region gets half of the keys. */
function fillingFigures(context: PartContext): Promise<readonly Figure[]> {
  const { options, say } = context;
  return withRegion(context, 1, async (region, http) => {
    say(`a second store for ${options.movingKeys} keys`);
    const joining = await region.startJoining();
    await region.grow();
    const empty = await keysHeld(http, joining.url);
    const startedMs = await until(async () => (await keysHeld(http, joining.url)) > empty);
    const first = await keysHeld(http, joining.url);
    let [last, lastMs] = [first, startedMs];
    await until(async () => {
      const held = await keysHeld(http, joining.url);
      if (held > last) [last, lastMs] = [held, performance.now()];
      return (await phaseOf(region, http)) === 'stable';
    });
    await joining.stop();
    return [
      figure({
        part: 'layout',
        what: 'filling a store that joins',
        unit: 'keys/s',
        measured: (last - first) / ((lastMs - startedMs) / 1_000),
        beside: { what: 'wanted', value: TARGET_KEYS_PER_SECOND },
        target: { atLeast: 1 },
      }),
    ];
  });
}

function liveFigures(context: PartContext): Promise<readonly Figure[]> {
  const { session, options, say } = context;
  return withRegion(context, STORES, async (region, http) => {
    const load = async (seconds: number): Promise<number> => {
      const shape = { url: urlOf(region), connections: CONNECTIONS, perSecond: REQUESTS_PER_SECOND, seconds };
      const runs = await Promise.all((['get', 'put'] as const).map((kind) => runOpenLoad(session, { ...shape, kind })));
      if (runs.some(({ rejectedPerSecond }) => rejectedPerSecond > 0)) throw new Error('A request was refused.');
      return Math.max(...runs.map(({ p99Ms }) => p99Ms));
    };
    say(`a store more for ${STORES} stores, while clients read and write`);
    const joining = await region.startJoining();
    await load(options.warmUpSeconds);
    const normalMs = await load(options.changeSeconds);
    const [changingMs] = await Promise.all([load(options.changeSeconds), region.grow()]);
    await until(async () => (await phaseOf(region, http)) === 'stable', STABLE_POLL_MS);
    const held = await Promise.all([...region.servers, joining].map(({ url }) => keysHeld(http, url)));
    await joining.stop();
    const share = held.reduce((sum, keys) => sum + keys, 0) / held.length;
    return [
      figure({
        part: 'layout',
        what: 'GET and PUT while a store joins, p99',
        unit: 'ms',
        measured: changingMs,
        beside: { what: 'before', value: normalMs },
        target: { atMost: 2 },
      }),
      figure({
        part: 'layout',
        what: 'keys that move to a fifth store',
        unit: 'keys',
        measured: held.at(-1) as number,
        beside: { what: 'its share', value: share },
        target: { atMost: 1.1 },
      }),
      figure({
        part: 'layout',
        what: 'keys of the fullest store after that',
        unit: 'keys',
        measured: Math.max(...held),
        beside: { what: 'its share', value: share },
        target: { atMost: 1.05 },
      }),
    ];
  });
}

function urlOf({ servers }: GrowingRegion): string {
  return (servers[0] as Server).url;
}

async function phaseOf(region: GrowingRegion, http: HttpClient): Promise<string> {
  return (await http.json<{ phase: string }>('GET', `${urlOf(region)}/admin/rebalance`)).phase;
}

/** Resolves with the time at which it is so. */
async function until(isSo: () => Promise<boolean>, pollMs = POLL_MS): Promise<number> {
  const deadlineMs = performance.now() + CHANGE_MS_MAX;
  while (!(await isSo())) {
    if (performance.now() > deadlineMs) throw new Error('The layout did not change within two minutes.');
    await sleep(pollMs);
  }
  return performance.now();
}
