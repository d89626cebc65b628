import { execFileSync } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { rmSync, statfsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Figure, figure } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import { type Restartable, type Server, twoRegions } from '../servers.ts';
import { median } from '../statistics.ts';
import { keysHeld } from '../wan.ts';
import type { Part, PartContext } from './part.ts';

const GIBIBYTE = 2 ** 30;
const VALUE_BYTES = 64 * 1024;
const NOISE = randomBytes(64 * 1024 * 1024);
const CONNECTIONS = 16;
const SAMPLES = 300;
const STARTS = 3;
/** Of all keys. With 512 keys in a chunk, nearly every chunk has one of them. */
const CHANGED_SHARE = 0.005;
const WAIT_MS_MAX = 40 * 60_000;
const RATIO_MAX = 1.5;

/** The milliseconds that each kind of work took. */
type Costs = Map<string, number>;

/** Compares the upkeep of a large embedded store with that of a small one. */
export const sizePart: Part = async (context) => {
  const [smallGiB, largeGiB] = context.options.sizesGiB;
  const { bavail, bsize } = statfsSync(context.session.directory);
  const neededGiB = Math.ceil(2.4 * largeGiB);
  if (bavail * bsize < neededGiB * GIBIBYTE) throw new Error(`It needs ${neededGiB} GiB of free disk.`);
  const small = await costsAt(context, smallGiB);
  const large = await costsAt(context, largeGiB);
  return [...large].map(
    ([what, measured]): Figure =>
      figure({
        part: 'size',
        what: `${what}, at ${largeGiB} GiB`,
        unit: 'ms',
        measured,
        beside: { what: `at ${smallGiB} GiB`, value: small.get(what) ?? Number.NaN },
        target: { atMost: RATIO_MAX },
      }),
  );
};

async function costsAt({ session, say }: PartContext, gibibytes: number): Promise<Costs> {
  const keys = Math.round((gibibytes * GIBIBYTE) / VALUE_BYTES);
  const [first, second] = await twoRegions(session);
  const http = new HttpClient(CONNECTIONS, WAIT_MS_MAX);
  const costs: Costs = new Map();
  const note = (what: string, ms: number): void => {
    say(`${gibibytes} GiB, ${what}: ${ms.toPrecision(3)} ms`);
    costs.set(what, ms);
  };
  let [near, far] = await Promise.all([first.start(), second.start()]);
  const compare = () => timed(() => http.json('POST', `${near.url}/replicate/sync`, {}));
  try {
    await far.stop();
    rmSync(second.storePath, { recursive: true });
    for (let tenth = 0; tenth < 10; tenth++) {
      say(`${gibibytes} GiB, loading: ${tenth * 10}%`);
      await putAll(http, near, Math.floor((keys * tenth) / 10), Math.floor((keys * (tenth + 1)) / 10), 1);
    }

    far = await second.start(true);
    note('filling an empty store, for each GiB', (await timed(() => untilFilled(http, far, keys))) / gibibytes);
    note('the first comparison, for each GiB', (await compare()) / gibibytes);
    await putAll(http, near, 0, keys, 1 / CHANGED_SHARE);
    await sleep(2_000);
    note('a comparison after 0.5% were overwritten, for each GiB', (await compare()) / gibibytes);

    const startsMs: number[] = [];
    for (let round = 0; round < STARTS; round++) {
      await near.stop();
      evict(first);
      const startedAtMs = performance.now();
      near = await first.start();
      startsMs.push(performance.now() - startedAtMs);
    }
    note('a start with nothing cached', median(startsMs));
    note('a cold read', await medianOf(() => send(http, 'GET', urlOf(near, randomInt(keys)))));
    note('a health check', await medianOf(() => send(http, 'GET', `${near.url}/health/`)));
    note('a comparison after a restart, for each GiB', (await compare()) / gibibytes);
    return costs;
  } finally {
    http.close();
    await Promise.all([near.stop(), far.stop()]);
    for (const { storePath } of [first, second]) rmSync(storePath, { recursive: true, force: true });
  }
}

/** Keys are written in their order, which spares the load most of LevelDB's compactions. */
function urlOf({ url }: Server, at: number): string {
  return `${url}/kv/k${String(at).padStart(9, '0')}`;
}

async function putAll(http: HttpClient, server: Server, from: number, to: number, step: number): Promise<void> {
  let next = from;
  const write = async (): Promise<void> => {
    while (next < to) {
      const [at, start] = [next, randomInt(NOISE.length - VALUE_BYTES)];
      next += step;
      await send(http, 'PUT', urlOf(server, at), NOISE.subarray(start, start + VALUE_BYTES));
    }
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, write));
}

async function send(http: HttpClient, ...request: Parameters<HttpClient['send']>): Promise<void> {
  const { status, text } = await http.send(...request);
  if (status >= 300) throw new Error(`${request[0]} ${request[1]}: ${status} ${text}`);
}

async function untilFilled(http: HttpClient, { url }: Server, keys: number): Promise<void> {
  const isFilled = async () =>
    (await keysHeld(http, url)) >= keys && (await http.send('GET', `${url}/health/ready`)).status === 200;
  for (const endMs = performance.now() + WAIT_MS_MAX; !(await isFilled()); await sleep(200))
    if (performance.now() > endMs) throw new Error('The store was not filled within 40 minutes.');
}

/** Drops the files of a stopped node from the page cache. It needs GNU dd, but no root. */
function evict({ storePath }: Restartable): void {
  const drop = 'for file; do dd if="$file" iflag=nocache count=0 status=none || exit 1; done';
  execFileSync('find', [storePath, '-type', 'f', '-exec', 'sh', '-c', drop, 'sh', '{}', '+']);
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startedAtMs = performance.now();
  await work();
  return performance.now() - startedAtMs;
}

async function medianOf(work: () => Promise<unknown>): Promise<number> {
  const tookMs: number[] = [];
  for (let sample = 0; sample < SAMPLES; sample++) tookMs.push(await timed(work));
  return median(tookMs);
}
