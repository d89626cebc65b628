import { randomBytes } from 'node:crypto';
import type { NamespaceChange } from '@meridian/server/node/service/namespaces';
import { optionsOf, type Regions, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { rttMs } from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { type Applications, withApplications } from './applications.ts';
import { CALLS, type Call, type Scene } from './calls.ts';

export interface Setup {
  readonly regions: Regions;
  /** Of the strong namespace. */
  readonly settings?: NamespaceChange;
  /** The regions of the applications. */
  readonly from: readonly string[];
  /** The size of the values. Default: they are small numbers. */
  readonly bytes?: number;
  /** How many calls on different keys a measurement is the slowest of. Default: 1. */
  readonly samples?: number;
}

/** For each call, its measurements from each region, with spaces between them, or one measurement if all are the same. */
export type Table = Partial<Record<keyof typeof CALLS, string>>;

/** One call from `region`, on keys that `writer` has written last. */
interface Trial {
  readonly name: string;
  readonly call: Call;
  readonly region: string;
  readonly writer: string;
  readonly prefix: string;
  ms?: number;
}

export const NAMESPACE = 'trips';
/** Trials begin this far apart, so that they seldom share a round or wait for the same disk. */
const APART_MS = 30;

/** Measures the named calls by `tripsOf`. "1/2" is 1 for keys that the same region wrote last, and 2 if the next region did. */
export async function measure(setup: Setup, names: readonly string[]): Promise<Table> {
  const { regions, settings, from, samples = 1 } = setup;
  const holders = Object.keys(typeof settings?.placement === 'object' ? (settings.placement ?? regions) : regions);
  const trials: Trial[] = [];
  for (const [name, call] of Object.entries<Call>(CALLS).filter(([one]) => names.includes(one)))
    for (const region of from)
      for (const writer of call.keys === 0 ? [region] : [region, nextOf(holders, region)])
        for (let sample = 0; sample < samples; sample++)
          trials.push({ name, call, region, writer, prefix: `${trials.length}:` });
  await withApplications(regions, (world) => play(world, setup, trials));
  const figureOf = (name: string, region: string): string => {
    const own = trials.filter((trial) => trial.name === name && trial.region === region);
    const slowest = [...Map.groupBy(own, ({ writer }) => writer).values()].map((some) =>
      Math.max(...some.map(({ ms }) => ms as number)),
    );
    return joined(
      slowest.map((ms) => tripsOf(ms, region, holders)),
      '/',
    );
  };
  return Object.fromEntries(
    names.map((name) => [
      name,
      joined(
        from.map((region) => figureOf(name, region)),
        ' ',
      ),
    ]),
  );
}

/** Divides a time by the round trip from a region to the nearest majority of `holders`. It rounds down to a half, because disks add a little. */
export function tripsOf(ms: number, region: string, holders: readonly string[]): number {
  const tripMs = holders.map((other) => rttMs(region, other)).sort((a, b) => a - b)[holders.length >> 1] as number;
  return Math.floor((2 * ms) / tripMs) / 2;
}

export async function createNamespace(cluster: TestCluster, settings?: NamespaceChange): Promise<void> {
  await cluster.node('us-1').service.namespaces.put(NAMESPACE, { mode: 'strong', ...settings }, optionsOf());
  await cluster.time.sleep(3_000);
}

function joined(figures: readonly (number | string)[], by: string): string {
  return new Set(figures).size === 1 ? String(figures[0]) : figures.join(by);
}

function nextOf(regions: readonly string[], region: string): string {
  return regions[(regions.indexOf(region) + 1) % regions.length] as string;
}

async function play(world: Applications, { regions, settings, bytes }: Setup, trials: readonly Trial[]): Promise<void> {
  const { cluster } = world;
  const { time } = cluster;
  await createNamespace(cluster, settings);
  const clients = new Map(Object.keys(regions).map((region) => [region, world.client(region, NAMESPACE)]));
  const clientIn = (region: string) => clients.get(region) as Scene['db'];
  const value = () => (bytes ? randomBytes(0.75 * bytes).toString('base64') : 1);
  const keysOf = ({ call, prefix }: Trial) =>
    Array.from({ length: call.keys === 'lock' ? 0 : call.keys }, (_none, at) => prefix + at);
  const each = (apartMs: number, work: (trial: Trial) => Promise<unknown>) =>
    Promise.all(trials.map((trial, at) => time.sleep(at * apartMs).then(() => work(trial))));

  await each(1, async (trial) => {
    const db = clientIn(trial.writer);
    if (trial.call.keys === 'lock') await db.lock(trial.prefix, () => undefined);
    await Promise.all(keysOf(trial).map((key) => db.put(key, value())));
  });
  await time.sleep(1_000);
  await each(APART_MS, async (trial) => {
    const { region, prefix } = trial;
    let startMs = time.nowMs;
    const stopClock = (): void => {
      trial.ms ??= time.nowMs - startMs;
    };
    await trial.call.run({
      db: clientIn(region),
      redis: world.redis(region, NAMESPACE),
      prefix,
      keys: keysOf(trial),
      key: `${prefix}0`,
      value,
      sleep: (ms) => time.sleep(ms),
      startClock: () => {
        startMs = time.nowMs;
      },
      stopClock,
    });
    stopClock();
  });
}
