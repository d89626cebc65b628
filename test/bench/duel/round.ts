import { setTimeout as sleep } from 'node:timers/promises';
import type { Session } from '../session.ts';
import { type Counters, countersBy, type Side, startSide } from './side.ts';
import { connectTo } from './waves.ts';
import { CONNECTIONS, type Load, times, type Workload } from './workloads.ts';

const TURNS = { warmUp: 50, measured: 100, ofPromises: 4 };
/** A node is quiet once it takes less processor time than this in one pause. */
const QUIET = { micros: 4_000, pauseMs: 150, pausesMax: 40 };

/** Starts each program anew, because the compiler's luck lasts as long as a process. Returns what one operation costs in each. */
export async function playRound(
  session: Session,
  programs: readonly string[],
  workload: Workload,
): Promise<readonly Counters[]> {
  const sides: Side[] = [];
  for (const program of programs) sides.push(await startSide(session, program, workload.nodes ?? 1));
  if (workload.fill) {
    using fill = await inTimeSlices(sides, workload.fill);
    await fill.play(1);
  }
  using load = await inTimeSlices(sides, workload);
  const costsOf = async (turns: number): Promise<readonly Counters[]> => {
    const before = await onceQuiet(sides, workload);
    const operations = await load.play(turns);
    const after = await onceQuiet(sides, workload);
    return after.map((now, at) => countersBy((name) => (now[name] - before[at]![name]) / operations));
  };
  await load.play(TURNS.warmUp);
  const costs = await costsOf(TURNS.measured);
  await Promise.all(sides.map((side) => side.counters(true)));
  const withPromises = await costsOf(TURNS.ofPromises);
  await Promise.all(sides.map((side) => side.stop()));
  return costs.map((cost, at) => ({ ...cost, promises: withPromises[at]!.promises }));
}

/** Gives all sides the same requests in short turns, so that a slow second of the machine hits all. `play` returns the operations of each. */
async function inTimeSlices(sides: readonly Side[], load: Load) {
  const { connections = CONNECTIONS, operations = 1, waves, request } = load;
  const clients = await Promise.all(sides.map((side) => connectTo(side, load)));
  let index = 0;
  return {
    async play(turns: number): Promise<number> {
      for (let turn = 0; turn < turns; turn++) {
        const all = times(waves, () => times(connections, () => Buffer.from(request(index++), 'latin1')));
        // A node closes connections that wait long for their first request.
        const first = index === waves * connections ? all.shift() : undefined;
        if (first) await Promise.all(clients.map((client) => client.send(first)));
        for (const client of Math.random() < 0.5 ? clients : clients.toReversed())
          for (const wave of all) await client.send(wave);
      }
      return turns * waves * connections * operations;
    },
    [Symbol.dispose]() {
      for (const client of clients) client.close();
    },
  };
}

/** Work that is put off is not free, so the counters are read only when the nodes have come to rest. */
async function onceQuiet(sides: readonly Side[], { restMs = 0, nodes = 1 }: Workload): Promise<readonly Counters[]> {
  const read = () => Promise.all(sides.map((side) => side.counters()));
  await sleep(restMs);
  for (let before = await read(), pauses = 1; ; pauses++) {
    await sleep(QUIET.pauseMs);
    const now = await read();
    if (pauses === QUIET.pausesMax || now.every(({ micros }, at) => micros - before[at]!.micros < QUIET.micros * nodes))
      return now;
    before = now;
  }
}
