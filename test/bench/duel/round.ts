import { setTimeout as sleep } from 'node:timers/promises';
import { startPostgres } from '../databases.ts';
import { type HeldKeys, keysHeldBy } from '../held-keys.ts';
import type { Session } from '../session.ts';
import { isSteady } from '../statistics.ts';
import type { ClientWorkload } from './client-workloads.ts';
import { type Counters, countersBy, sumOf, totalMicros } from './counters.ts';
import { type Build, type Side, startSide } from './side.ts';
import { connectTo, type Waves } from './waves.ts';
import { CONNECTIONS, type Load, PLACED_NAMESPACE, type Shape, times, type Workload } from './workloads.ts';

/** A round has a fixed number of laps. It measures those that the warm-up leaves. */
const LAPS = { all: 18, warmUpMax: 11 };
const TURNS = { ofLap: 8, ofPromises: 4 };
/** A node is quiet once it takes less CPU time than this in one pause. */
const QUIET = { micros: 4_000, pauseMs: 150, pausesMax: 40 };
/**
 * A node scans each namespace once within this time of its creation. That is free while the namespace is empty, and takes 15% of the time
 * under load, which the side that has started last would otherwise pay alone.
 */
const FIRST_SCAN_MS = 6_000;

export interface Round {
  /** What one operation costs in each build. */
  readonly costs: readonly Counters[];
  /** Whether all builds had stopped getting faster when the measurement began. */
  readonly isWarm: boolean;
}

/** Gives all sides the same work in short turns, so that a slow second of the machine hits all. */
interface Turns {
  /** Returns the number of operations of each side. */
  play(turns: number): Promise<number>;
}

/** Starts each build anew, because the compiler's luck lasts as long as a process. `length` multiplies the number of requests. */
export async function playRound(
  session: Session,
  builds: readonly Build[],
  workload: Workload | ClientWorkload,
  length: number,
): Promise<Round> {
  await using running = new AsyncDisposableStack();
  const sides: Side[] = [];
  for (const build of builds) {
    const database = workload.hasPostgres
      ? running.adopt(await startPostgres(session), (one) => one.stop())
      : undefined;
    sides.push(running.adopt(await startSide(session, build, workload, database?.url), (side) => side.stop()));
  }
  await sleep(FIRST_SCAN_MS);
  const load = 'client' in workload ? await callsOf(sides, workload) : running.use(await requestsOf(sides, workload));
  const turns = Math.ceil(length * (workload.turns ?? TURNS.ofLap));
  const { laps, isWarm } = await warmUp(sides, () => load.play(turns));
  const costs = await costsOf(sides, workload, () => load.play(turns * (LAPS.all - laps)));
  await Promise.all(sides.map((side) => side.counters(true)));
  const withPromises = await costsOf(sides, workload, () => load.play(TURNS.ofPromises));
  return { costs: costs.map((cost, at) => ({ ...cost, promises: withPromises[at]!.promises })), isWarm };
}

async function requestsOf(sides: readonly Side[], workload: Workload): Promise<Turns & Disposable> {
  for (const earlier of [workload.fill, workload.rehearsal]) {
    using load = earlier && (await inTimeSlices(sides, earlier));
    await load?.play(1);
  }
  // This checkout names only the deciding replicas, which serve the keys in the other build too.
  const held = workload.copies === undefined ? [] : await keysHeldBy(sides[1]!.urls, PLACED_NAMESPACE);
  return inTimeSlices(sides, workload, held);
}

async function callsOf(sides: readonly Side[], { client, calls }: ClientWorkload): Promise<Turns> {
  const applications = await Promise.all(sides.map((side) => side.startApplication(client)));
  return {
    async play(turns) {
      for (let turn = 0; turn < turns; turn++)
        for (const application of inRandomOrder(applications)) await application.run({ calls });
      return turns * calls;
    },
  };
}

function inRandomOrder<Item>(pair: readonly Item[]): readonly Item[] {
  return Math.random() < 0.5 ? pair : pair.toReversed();
}

/** Plays laps until no side does more operations in a second of CPU time than it did before. */
async function warmUp(sides: readonly Side[], playLap: () => Promise<number>) {
  const rates = sides.map((): number[] => []);
  let laps = 0;
  for (; laps < LAPS.warmUpMax && !rates.every(isSteady); laps++) {
    const before = await countersOf(sides);
    const operations = await playLap();
    for (const [at, now] of (await countersOf(sides)).entries())
      rates[at]!.push(operations / (totalMicros(now) - totalMicros(before[at]!)));
  }
  return { laps, isWarm: rates.every(isSteady) };
}

/** The nodes are asked for their reports outside the time that the probes measure. */
async function costsOf(
  sides: readonly Side[],
  workload: Shape,
  play: () => Promise<number>,
): Promise<readonly Counters[]> {
  await untilQuiet(sides, workload);
  const before = await Promise.all(sides.map(async (side) => sumOf([await side.reported(), await side.counters()])));
  const operations = await play();
  await untilQuiet(sides, workload);
  const after = await Promise.all(sides.map(async (side) => sumOf([await side.counters(), await side.reported()])));
  return after.map((now, at) => countersBy((name) => (now[name] - before[at]![name]) / operations));
}

function countersOf(sides: readonly Side[]): Promise<readonly Counters[]> {
  return Promise.all(sides.map((side) => side.counters()));
}

async function inTimeSlices(sides: readonly Side[], load: Load, held: HeldKeys = []): Promise<Turns & Disposable> {
  const { connections = CONNECTIONS, operations = 1, waves, wavesPerSecond, request } = load;
  const clients = await Promise.all(sides.map((side) => connectTo(side, load)));
  let index = 0;
  return {
    async play(turns: number): Promise<number> {
      for (let turn = 0; turn < turns; turn++) {
        const all = times(waves, () => times(connections, () => Buffer.from(request(index++, held), 'latin1')));
        // A node closes connections that wait long for their first request.
        const first = index === waves * connections ? all.shift() : undefined;
        if (first) await Promise.all(clients.map((client) => client.send(first)));
        for (const client of inRandomOrder(clients)) await sendAll(client, all, wavesPerSecond);
      }
      return turns * waves * connections * operations;
    },
    [Symbol.dispose]() {
      for (const client of clients) client.close();
    },
  };
}

/** A wave that is late does not move the times of those behind it. */
async function sendAll(client: Waves, all: readonly Buffer[][], perSecond = Number.POSITIVE_INFINITY): Promise<void> {
  const startMs = performance.now();
  for (const [at, wave] of all.entries()) {
    const earlyMs = startMs + (1_000 * at) / perSecond - performance.now();
    if (earlyMs > 0) await sleep(earlyMs);
    await client.send(wave);
  }
}

/** Work that is put off is not free, so the counters are read only when the nodes have come to rest. */
async function untilQuiet(sides: readonly Side[], { restMs = 0, regions = 1, stores = 1 }: Shape): Promise<void> {
  await sleep(restMs);
  for (let before = await countersOf(sides), pauses = 0; pauses < QUIET.pausesMax; pauses++) {
    await sleep(QUIET.pauseMs);
    const now = await countersOf(sides);
    if (now.every(({ micros }, at) => micros - before[at]!.micros < QUIET.micros * regions * stores)) return;
    before = now;
  }
}
