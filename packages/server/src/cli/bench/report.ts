// Builds the report of a benchmark run from its measurements.

import type { Level, NamespaceInfo } from '@meridian/client/api/types';
import { countText, durationText, plural } from '@meridian/client/reports/figures';
import { type HistogramBin, LatencyHistogram } from './latencies.ts';
import type { BenchProcessLoad } from './own-load.ts';
import type { BenchTally, CountedError } from './tally.ts';
import { type OperationKind, WORKLOADS, type WorkloadName } from './workloads.ts';

/** The parameters of the run. */
export interface BenchSetup {
  readonly workload: WorkloadName;
  readonly namespace: NamespaceInfo;
  readonly consistency: Level;
  readonly maxStalenessMs: number | null;
  readonly records: number;
  readonly recordBytes: number;
  readonly writeAllFields: boolean;
  /** The number of connections to each endpoint. */
  readonly connections: number;
  /** The target rate in operations per second, for all endpoints together. `null` means unlimited. */
  readonly rate: number | null;
}

/** The throughput and latency of the successful operations. */
export interface BenchStats {
  readonly count: number;
  readonly perSecond: number;
  readonly latencyMs: Readonly<Record<'p50' | 'p90' | 'p99' | 'p999' | 'max', number | null>>;
}

export interface RegionReport extends BenchStats {
  readonly region: string;
  readonly endpoints: readonly string[];
  readonly operations: readonly (BenchStats & { readonly operation: OperationKind })[];
  readonly histogram: readonly HistogramBin[];
  readonly errors: readonly CountedError[];
}

/** What `--json` prints. */
export interface BenchReport extends BenchSetup, BenchStats {
  readonly seconds: number;
  readonly interrupted: boolean;
  readonly failed: number;
  readonly notSent: number;
  readonly regions: readonly RegionReport[];
  readonly benchProcess: BenchProcessLoad;
  /** Reasons why the results may not reflect the cluster's real performance. */
  readonly warnings: readonly string[];
}

export interface MeasuredRegion {
  readonly region: string;
  readonly endpoints: readonly string[];
  /** The results of the warm-up, of which only the errors are reported. */
  readonly warmUp: BenchTally;
  /** The results of the measured phase. */
  readonly tally: BenchTally;
}

/** If the bench process is busy for this fraction of the time or more, it delays responses so often that it limits the throughput. */
const BUSY_SHARE_MAX = 0.85;
/**
 * A stall of the bench process that is at least this long triggers a warning. Shorter stalls are
 * normal, for example for garbage collection.
 */
const STALL_MS_MAX = 50;
/** If more than this fraction of the operations waits for a connection, the wait affects the 99th percentile. */
const QUEUED_SHARE_MAX = 0.01;

export function buildBenchReport(
  setup: BenchSetup,
  regions: readonly MeasuredRegion[],
  benchProcess: BenchProcessLoad,
  interrupted: boolean,
): BenchReport {
  const reports = regions.map((region) => regionReport(setup.workload, region));
  const latencies = LatencyHistogram.merge(regions.flatMap(({ tally }) => [...tally.latencies.values()]));
  return {
    ...setup,
    seconds: Math.round(Math.max(...regions.map(({ tally }) => tally.measuredMs))) / 1_000,
    interrupted,
    ...statsOf(latencies, 0),
    // This overrides the placeholder rate of 0 from the line above. The regions' rates are added up, because their
    // durations differ: a region that falls behind the target rate sends for longer.
    perSecond: rounded(sumOf(reports, ({ perSecond }) => perSecond)),
    failed: sumOf(regions, ({ tally }) => tally.failed),
    notSent: sumOf(regions, ({ tally }) => tally.notSent),
    regions: reports,
    benchProcess,
    warnings: [...benchProcessWarnings(benchProcess), ...regions.flatMap((region) => regionWarnings(setup, region))],
  };
}

function regionReport(workload: WorkloadName, { region, endpoints, tally }: MeasuredRegion): RegionReport {
  const all = LatencyHistogram.merge([...tally.latencies.values()]);
  const operations = WORKLOADS[workload].mix.map(([operation]) => ({
    operation,
    ...statsOf(tally.latencies.get(operation) ?? new LatencyHistogram(), tally.measuredMs),
  }));
  const { errors } = tally;
  return { region, endpoints, ...statsOf(all, tally.measuredMs), operations, histogram: all.histogram(), errors };
}

function statsOf(latencies: LatencyHistogram, ms: number): BenchStats {
  const at = (share: number): number | null => latencies.percentile(share);
  return {
    count: latencies.count,
    perSecond: ms === 0 ? 0 : rounded((latencies.count * 1_000) / ms),
    latencyMs: { p50: at(0.5), p90: at(0.9), p99: at(0.99), p999: at(0.999), max: at(1) },
  };
}

function benchProcessWarnings({ busyShare, stallMsMax }: BenchProcessLoad): readonly string[] {
  if (busyShare >= BUSY_SHARE_MAX)
    return [
      `The bench process was the bottleneck: it was busy ${Math.round(busyShare * 100)}% of the time. The cluster may be faster than shown. Run several bench processes at once, on machines without nodes, or lower the load with --rate.`,
    ];
  if (stallMsMax < STALL_MS_MAX) return [];
  return [
    `The bench process itself stalled for up to ${durationText(stallMsMax)}, so it may have caused the highest latencies. Its machine may be busy.`,
  ];
}

function regionWarnings({ connections }: BenchSetup, { region, warmUp, tally }: MeasuredRegion): readonly string[] {
  const { queued, notSent, succeeded, failed } = tally;
  const warnings: string[] = [];
  if (notSent > 0 || queued > QUEUED_SHARE_MAX * (succeeded + failed)) {
    const unsent = notSent > 0 ? `, and ${countText(notSent)} more were never sent` : '';
    warnings.push(
      `${region}: ${plural(queued, 'operation')} waited for one of the ${countText(connections)} connections${unsent}. The latencies include the waiting. If more --connections do not help, the rate is too high.`,
    );
  }
  const errors = warmUp.errors.map(({ count, operation, code }) => `${countText(count)} × ${code} (${operation})`);
  if (errors.length > 0) warnings.push(`${region}: the warm-up had errors: ${errors.join(', ')}.`);
  return warnings;
}

export function sumOf<Item>(items: readonly Item[], countOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + countOf(item), 0);
}

function rounded(perSecond: number): number {
  return Math.round(perSecond * 10) / 10;
}
