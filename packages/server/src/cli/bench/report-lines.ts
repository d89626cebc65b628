// Formats the report of `meridian bench` as text: the parameters, a latency table and histogram per region, and totals.

import { countText, durationText, plural } from '@meridian/client/reports/figures';
import { escapeControls } from '@meridian/core/base/control-characters';
import { placementText } from '../input/placement.ts';
import type { Style } from '../output/style.ts';
import { type Column, table } from '../output/table.ts';
import type { BenchReport, BenchSetup, BenchStats, RegionReport } from './report.ts';
import { WORKLOADS, workloadText } from './workloads.ts';

const BAR_COLUMNS = 36;
/** The last character of a histogram bar, by how many eighths of a column it fills. */
const EIGHTHS = ['', '▏', '▎', '▍', '▌', '▋', '▊', '▉'];
const rightAligned = (title: string): Column => ({ title, align: 'right' });
const OPERATION_COLUMNS = [
  { title: 'OPERATION' },
  ...['PER SECOND', 'P50', 'P90', 'P99', 'P99.9', 'MAX'].map(rightAligned),
];
const HISTOGRAM_COLUMNS = [rightAligned('UP TO'), rightAligned('COUNT'), rightAligned('SHARE'), { title: '' }];

/** Formats the report as human-readable text. */
export function reportLines(report: BenchReport, style: Style): readonly string[] {
  return [
    ...setupLines(report, style),
    ...report.regions.flatMap((region) => ['', ...regionLines(region, style)]),
    '',
    totalLine(report, style),
    ...(report.interrupted ? [style('yellow', 'The run ended early, because it was interrupted.')] : []),
    ...report.warnings.flatMap(wordWrap).map((line) => style('yellow', line)),
  ];
}

/** Word-wraps a text for an 80-column terminal. */
function wordWrap(text: string): readonly string[] {
  return text.match(/\S.{0,78}(?= |$)|\S+/g) ?? [];
}

function setupLines(setup: BenchSetup, style: Style): readonly string[] {
  const { workload, namespace, consistency, maxStalenessMs, records, recordBytes, connections, rate } = setup;
  const { mode = 'eventual', placement = 'all', localReads = 'none' } = namespace;
  const local = localReads === 'none' ? '' : `, local reads ${[localReads].flat().join(',')}`;
  const stale = maxStalenessMs === null ? '' : `, at most ${durationText(maxStalenessMs)} stale`;
  const updates = setup.writeAllFields ? '; updates write all fields' : '';
  const line = (title: string, text: string): string => `${style('dim', title.padEnd(11))}${text}`;
  return [
    line('workload', `${workload.toUpperCase()}: ${workloadText(WORKLOADS[workload])}`),
    line('records', `${countText(records)}, each of ${countText(recordBytes)} bytes${updates}`),
    line('namespace', `${mode}, placement ${placementText(placement)}${local}`),
    line(
      'level',
      `${consistency}${stale}${mode === 'strong' && consistency !== 'strong' ? '; writes are strong' : ''}`,
    ),
    line(
      'load',
      rate === null
        ? `${plural(connections, 'connection')} to each endpoint, with no rate limit`
        : `${plural(rate, 'operation')} a second; latency is measured from each scheduled start`,
    ),
  ];
}

function regionLines(report: RegionReport, style: Style): readonly string[] {
  const { region, endpoints, operations, errors } = report;
  const rows = operations.map((stats) => rowOf(stats.operation, stats));
  const lines = [
    ...table(OPERATION_COLUMNS, rows.length > 1 ? [...rows, rowOf('all', report)] : rows, style),
    ...histogramLines(report, style),
    ...(errors.length > 0 ? [''] : []),
    ...errors.map(
      ({ count, code, operation, detail }) =>
        `${style('red', `${countText(count)} × ${code}`)} (${operation}): ${escapeControls(detail)}`,
    ),
  ];
  return [
    `${style('bold', region)}  ${style('dim', endpoints.join(' '))}`,
    ...lines.map((line) => line && `  ${line}`),
  ];
}

function rowOf(title: string, { perSecond, latencyMs: { p50, p90, p99, p999, max } }: BenchStats): readonly string[] {
  return [title, rateText(perSecond), ...[p50, p90, p99, p999, max].map(latencyText)];
}

function histogramLines({ histogram, count: total }: RegionReport, style: Style): readonly string[] {
  if (total === 0) return [];
  const most = Math.max(...histogram.map(({ count }) => count));
  const rows = histogram.map(({ upToMs, count }) => {
    const eighths = Math.ceil((count / most) * BAR_COLUMNS * 8);
    const bar = '█'.repeat(Math.floor(eighths / 8)) + EIGHTHS[eighths % 8];
    const bound = upToMs < 1_000 ? `${upToMs} ms` : `${upToMs / 1_000} s`;
    return [bound, countText(count), `${((count * 100) / total).toFixed(1)}%`, bar && style('cyan', bar)];
  });
  return ['', ...table(HISTOGRAM_COLUMNS, rows, style)];
}

function totalLine({ perSecond, count, seconds, failed, notSent }: BenchReport, style: Style): string {
  const parts = [
    `${countText(count)} succeeded in ${durationText(Math.round(seconds * 1_000))}`,
    failed === 0 ? 'none failed' : style('red', `${countText(failed)} failed`),
    ...(notSent === 0 ? [] : [style('red', `${countText(notSent)} were not sent`)]),
  ];
  return `${style('bold', `${rateText(perSecond)} operations a second`)}: ${parts.join(', ')}.`;
}

function rateText(perSecond: number): string {
  return perSecond < 10 ? String(perSecond) : countText(perSecond);
}

function latencyText(ms: number | null): string {
  return ms !== null && ms < 1 ? `${ms.toFixed(2)} ms` : durationText(ms);
}
