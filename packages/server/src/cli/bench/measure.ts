// Runs the warm-up and the measured phase of `meridian bench`, and collects the results per region.

import { setMaxListeners } from 'node:events';
import { countText } from '@meridian/client/reports/figures';
import type { Output } from '../dependencies.ts';
import { type ConnectionOptions, Connections } from './connections.ts';
import { generateLoad, type Load } from './generate-load.ts';
import { type OperationOptions, OperationRunner } from './operations.ts';
import { type BenchProcessLoad, measureProcessLoad } from './own-load.ts';
import { withProgress } from './progress.ts';
import { type MeasuredRegion, sumOf } from './report.ts';
import { BenchTally } from './tally.ts';

export interface BenchTarget {
  readonly endpoint: string;
  readonly region: string;
}

export interface MeasureOptions {
  readonly targets: readonly BenchTarget[];
  readonly connection: ConnectionOptions;
  readonly operation: Omit<OperationOptions, 'nextRecord'>;
  /** The load on each endpoint. */
  readonly load: Load;
  readonly warmUpMs: number;
  /** Where progress is printed, and whether as JSON. */
  readonly progressOutput: { readonly stderr: Output; readonly json: boolean };
  readonly stop: AbortSignal;
}

interface Measurement {
  readonly regions: readonly MeasuredRegion[];
  readonly ownLoad: BenchProcessLoad;
}

/**
 * Warms up, and then measures at all endpoints concurrently. If `stop` aborts the measurement, returns
 * the results so far. If `stop` aborts the warm-up, throws.
 */
export async function measure(measureOptions: MeasureOptions): Promise<Measurement> {
  const { targets, connection, operation, load, warmUpMs, progressOutput, stop } = measureOptions;
  const regions = [...Map.groupBy(targets, ({ region }) => region)].map(([region, regionTargets]) => ({
    region,
    endpoints: regionTargets.map(({ endpoint }) => endpoint),
    warmUp: new BenchTally(),
    tally: new BenchTally(),
  }));
  let recordCount = operation.preloadedCount;
  const options = { ...operation, nextRecord: () => recordCount++ };
  const senders = regions.flatMap((region) =>
    region.endpoints.map((endpoint) => {
      const connections = new Connections(endpoint, connection);
      return { region, connections, operations: new OperationRunner(options, connections.send.bind(connections)) };
    }),
  );
  const runPhase = (title: string, tallyName: 'warmUp' | 'tally', phaseLoad: Load): Promise<unknown> => {
    const tallies = regions.map((region) => region[tallyName]);
    return withProgress(progressOutput, title, progressOf(tallies, phaseLoad.durationMs), () =>
      Promise.all(
        senders.map(({ region, operations }) =>
          generateLoad((user) => operations.runNext(user), phaseLoad, region[tallyName], stop),
        ),
      ),
    );
  };
  const close = (): void => {
    for (const { connections } of senders) connections.close();
  };
  // Each endpoint adds a listener to `stop` while it pauses, so many endpoints would trigger Node's warning about leaked listeners.
  setMaxListeners(0, stop);
  stop.addEventListener('abort', close);
  try {
    if (warmUpMs > 0) await runPhase('Warming up', 'warmUp', { ...load, durationMs: warmUpMs, overtimeMs: 0 });
    stop.throwIfAborted();
    return { regions, ownLoad: await measureProcessLoad(() => runPhase('Measuring', 'tally', load)) };
  } finally {
    stop.removeEventListener('abort', close);
    close();
  }
}

function progressOf(tallies: readonly BenchTally[], durationMs: number): () => { share: number; text: string } {
  const startMs = performance.now();
  return () => {
    const elapsedMs = Math.max(1, performance.now() - startMs);
    const perSecond = (sumOf(tallies, ({ succeeded }) => succeeded) * 1_000) / elapsedMs;
    const failed = sumOf(tallies, (tally) => tally.failed);
    return { share: elapsedMs / durationMs, text: `${countText(perSecond)} operations/s, ${countText(failed)} failed` };
  };
}
