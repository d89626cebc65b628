import { type Figure, figure, type Target } from '../figure.ts';
import { HttpClient } from '../http-client.ts';
import type { Load, LoadResult } from '../load.ts';
import type { PartName } from '../options.ts';
import { processorSeconds } from '../processor-time.ts';
import { type Server, startBareRoute, startNode } from '../servers.ts';
import { interleave, median, spreadOf } from '../statistics.ts';
import { warmUp } from '../warm-up.ts';
import { KEYS, writeKeys } from '../workload.ts';
import type { PartContext } from './part.ts';

/** One side of a comparison: its servers, and their load, which is split evenly. */
export interface Side extends Pick<Load, 'kind' | 'connections' | 'keySet' | 'token' | 'requests' | 'isLikeClient'> {
  readonly servers: readonly Pick<Server, 'url' | 'pid'>[];
  /** Further processes that work for the requests. */
  readonly behind?: readonly Pick<Server, 'pid'>[];
}

export interface SideResult extends LoadResult {
  /** CPU time of the server processes. `undefined` if the system does not report it. */
  readonly cpuMicrosPerRequest: number | undefined;
}

/** Loads all sides in turn, and returns the results of each side. */
export async function loadSides<Name extends string>(
  context: PartContext,
  sides: Readonly<Record<Name, Side>>,
): Promise<Readonly<Record<Name, readonly SideResult[]>>> {
  const entries = Object.entries(sides) as [Name, Side][];
  const { rounds, loadSeconds } = context.options;
  for (const [, side] of entries)
    await warmUp(context, async () => (await loadSide(context, side, loadSeconds)).requestsPerSecond);
  const runs = entries.map(([name, side]) => [name, () => loadSide(context, side, loadSeconds)]);
  return interleave(rounds, Object.fromEntries(runs) as Record<Name, () => Promise<SideResult>>);
}

async function loadSide(
  { load }: PartContext,
  { servers, behind = [], ...side }: Side,
  seconds: number,
): Promise<SideResult> {
  const processorTime = (): number =>
    [...servers, ...behind].reduce((sum, { pid }) => sum + (processorSeconds(pid) ?? Number.NaN), 0);
  const before = processorTime();
  const result = await load.run({ ...side, urls: servers.map(({ url }) => url), seconds });
  const micros = ((processorTime() - before) * 1e6) / (result.requestsPerSecond * seconds);
  return { ...result, cpuMicrosPerRequest: Number.isNaN(micros) ? undefined : micros };
}

/** The requests per second, from the medians of all rounds. */
export function rateFigure(
  part: PartName,
  what: string,
  measured: readonly SideResult[],
  beside: { readonly what: string; readonly results: readonly SideResult[] },
  target: Target | undefined,
): Figure {
  const cpu = [measured, beside.results].map((results) =>
    median(results.map(({ cpuMicrosPerRequest }) => cpuMicrosPerRequest ?? Number.NaN)),
  );
  return figure({
    part,
    what,
    unit: 'requests/s',
    measured: rateOf(measured),
    spread: spreadOf(measured.map(({ requestsPerSecond }) => requestsPerSecond)),
    beside: { what: beside.what, value: rateOf(beside.results) },
    target,
    ...(cpu.some(Number.isNaN) ? {} : { note: cpuNote(cpu, beside.what) }),
  });
}

/** CPU time per request is more stable than the rate, which drops if the machine has other work. */
function cpuNote([measured = 0, beside = 0]: readonly number[], what: string): string {
  const [own, others] = [measured, beside].map((micros) => micros.toFixed(0));
  return `CPU time ${own} µs per request, ${others} µs for ${what}: ${(beside / measured).toFixed(2)} x`;
}

/** The mean CPU time of a request. A median would leave out the rounds in which a store sorts its files. */
export function processorTimeOf(results: readonly SideResult[]): { readonly mean: number; readonly range: string } {
  const micros = results.map(({ cpuMicrosPerRequest }) => {
    if (cpuMicrosPerRequest === undefined) throw new Error('This system does not report processor time.');
    return cpuMicrosPerRequest;
  });
  return {
    mean: micros.reduce((sum, one) => sum + one, 0) / micros.length,
    range: `${Math.min(...micros).toFixed(0)} to ${Math.max(...micros).toFixed(0)} µs`,
  };
}

function rateOf(results: readonly LoadResult[]): number {
  return median(results.map(({ requestsPerSecond }) => requestsPerSecond));
}

/** Runs `measure` with a node that has all keys, and with a bare Fastify route that returns the same responses. */
export async function withBareRoute<Result>(
  { session }: PartContext,
  measure: (node: Server, bare: Server) => Promise<Result>,
): Promise<Result> {
  const node = await startNode(session);
  const bare = await startBareRoute(session, node);
  try {
    await fill(node.url);
    return await measure(node, bare);
  } finally {
    await Promise.all([node.stop(), bare.stop()]);
  }
}

export async function fill(url: string): Promise<void> {
  const http = new HttpClient(4);
  await writeKeys(http, url, 'key-', KEYS);
  http.close();
}
