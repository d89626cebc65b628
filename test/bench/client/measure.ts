import type { PartContext } from '../parts/part.ts';
import { processorSeconds } from '../processor-time.ts';
import { interleave } from '../statistics.ts';
import { warmUp } from '../warm-up.ts';
import { type Application, firstResultMs, startApplication } from './application.ts';
import type { Contender } from './contenders.ts';
import type { ClientLoad } from './loads.ts';

/** The part has many pairs of load and contender, so its runs are shorter than those of other parts. */
const SHARE_OF_LOAD_SECONDS = { round: 1 / 2, warmUp: 1 / 4 };
const WARM_UP_RUNS_MAX = 12;
const STARTS_PER_ROUND = 3;

export interface Sample {
  readonly callsPerSecond: number;
  /** CPU time per call. */
  readonly applicationMicros: number;
  /** NaN if the system does not report it. */
  readonly serverMicros: number;
}

/** The results of each contender by its name, in the order of rounds. */
export type Rounds<Result> = Readonly<Record<string, readonly Result[]>>;

export function roundSeconds({ options }: PartContext): number {
  return SHARE_OF_LOAD_SECONDS.round * options.loadSeconds;
}

/** Starts a new application for each contender, warms it up, and then runs them alternately. */
export async function measureLoad(
  context: PartContext,
  contenders: readonly Contender[],
  load: ClientLoad,
): Promise<Rounds<Sample>> {
  const { session, options, say } = context;
  const warmUpRunsMax = Math.min(options.warmUpRunsMax, WARM_UP_RUNS_MAX);
  await using running = new AsyncDisposableStack();
  const sides: Record<string, () => Promise<Sample>> = {};
  for (const { name, serverPids, library } of contenders) {
    const application = running.use(await startApplication(session, library(load), load));
    const briefly = () => sample(application, serverPids, SHARE_OF_LOAD_SECONDS.warmUp * options.loadSeconds);
    await warmUp({ options: { ...options, warmUpRunsMax }, say }, async () => (await briefly()).callsPerSecond);
    sides[name] = () => sample(application, serverPids, roundSeconds(context));
  }
  return await interleave(options.rounds, sides);
}

/** The nodes of a cluster run much more code than a single one, and take about 20 s of load to compile it. */
export async function warmServers(
  { session, options }: PartContext,
  { library }: Contender,
  load: ClientLoad,
): Promise<void> {
  await using application = await startApplication(session, library(load), load);
  await application.run({ seconds: (options.warmUpRunsMax * options.loadSeconds) / 3 });
}

/** The milliseconds from `import` to the first result, in new processes. */
export function measureStarts(context: PartContext, contenders: readonly Contender[]): Promise<Rounds<number>> {
  const sides = contenders.map(({ name, library }) => [name, () => firstResultMs(context.session, library())] as const);
  return interleave(STARTS_PER_ROUND * context.options.rounds, Object.fromEntries(sides));
}

async function sample(application: Application, serverPids: readonly number[], seconds: number): Promise<Sample> {
  const serverMicros = () => serverPids.reduce((sum, pid) => sum + 1e6 * (processorSeconds(pid) ?? Number.NaN), 0);
  const [before, serverBefore] = [await application.totals(), serverMicros()];
  const after = await application.run({ seconds });
  const calls = after.calls - before.calls;
  return {
    callsPerSecond: (1e6 * calls) / (after.elapsedMicros - before.elapsedMicros),
    applicationMicros: (after.applicationMicros - before.applicationMicros) / calls,
    serverMicros: (serverMicros() - serverBefore) / calls,
  };
}
