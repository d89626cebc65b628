import { boundedReadsWithStoreDown } from './absent-store.ts';
import { busySessions } from './busy-sessions.ts';
import { onShape } from './counting-cluster.ts';
import { digestMegabytes } from './digest-memory.ts';
import { idleBytesWithLeases, idleTraffic, metricsSeries } from './idle.ts';
import { longestStallMs } from './join-stall.ts';
import { putsUnderLoad } from './load.ts';
import { lonePut, requestMessages } from './requests.ts';
import { type Shape, shapeOf, storesIn } from './shape.ts';
import { sizesWithHistory } from './sizes.ts';

/** Each store holds the definitions of all namespaces, so creating a thousand takes too long in a larger simulation. */
const JOINED_STORES_MAX = 9;
/** They cover whole periods of the heartbeats. */
const LOAD_ROUNDS = 5;
/** A small cluster makes few puts in a round, and would be measured before its code is optimized. So it gets more rounds. */
const loadRoundsOf = ({ storesPerRegion }: Shape): number => LOAD_ROUNDS * Math.ceil(5 / storesPerRegion);

export type Counts = Awaited<ReturnType<typeof countsOf>>;
export type Costs = Awaited<ReturnType<typeof costsOf>>;

/** The metrics that are the same in each run, on any machine. */
export function countsOf(shape: Shape) {
  return onShape(shape, async (cluster) => {
    const [eventual, strong] = await Promise.all([
      cluster.create('plain'),
      cluster.create('exact', { mode: 'strong' }),
    ]);
    await cluster.untilQuiet();
    const idle = await idleTraffic(cluster);
    return {
      ...idle,
      series: await metricsSeries(cluster),
      ...(await lonePut(cluster, eventual)),
      ...(await requestMessages(cluster, eventual, strong)),
      ...(await sizesWithHistory(cluster, eventual)),
      ...(await boundedReadsWithStoreDown(cluster, eventual)),
      leasedIdleRatio: (await idleBytesWithLeases(cluster)) / idle.idleBytes,
    };
  });
}

export function loadOf(shape: Shape, rounds = loadRoundsOf(shape)) {
  return onShape(shape, async (cluster) => putsUnderLoad(cluster, await cluster.create('loaded'), rounds));
}

export function busySessionsOf(shape: Shape) {
  return onShape(shape, async (cluster) => busySessions(cluster, await cluster.create('busy')));
}

/** All metrics, with those of CPU time and memory. */
export async function costsOf(shape: Shape) {
  const stores = storesIn(shape);
  const counts = await countsOf(shape);
  // Otherwise the first shape would pay for the compilation of the code.
  await loadOf(shapeOf('3x3'));
  return {
    stores,
    ...counts,
    ...(await busySessionsOf(shape)),
    ...(await loadOf(shape)),
    digestMegabytes: await digestMegabytes(shape),
    joinStallMs: stores <= JOINED_STORES_MAX ? await onShape(shape, longestStallMs) : undefined,
  };
}
