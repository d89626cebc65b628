import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { StackingConfigBuilder, StackingMode } from '@grafana/grafana-foundation-sdk/common';
import {
  DashboardBuilder,
  DashboardCursorSync,
  DatasourceVariableBuilder,
  QueryVariableBuilder,
  RowBuilder,
  VariableRefresh,
} from '@grafana/grafana-foundation-sdk/dashboard';
import { DataqueryBuilder } from '@grafana/grafana-foundation-sdk/prometheus';
import { PanelBuilder } from '@grafana/grafana-foundation-sdk/timeseries';

export const BOARD_FILE = join(import.meta.dirname, '../../deploy/monitoring/grafana.json');

interface Graph {
  readonly title: string;
  /** As Grafana calls it. */
  readonly unit: string;
  readonly query: string;
  readonly legend: string;
  readonly isStacked?: boolean;
}

const of = (metric: string, ...more: readonly string[]): string =>
  `${metric}{${['job="$job"', 'region=~"$region"', ...more].join(', ')}}`;
const rate = (metric: string, ...more: readonly string[]): string => `rate(${of(metric, ...more)}[$__rate_interval])`;
const latency = (share: number): string =>
  `histogram_quantile(${share}, sum by (le, region, level) (${rate('meridian_operation_seconds_bucket')}))`;

/** Rows of three graphs: first what users feel, then why. */
export const GRAPHS: Readonly<Record<string, readonly Graph[]>> = {
  Requests: [
    {
      title: 'Operations',
      unit: 'ops',
      query: `sum by (region) (${rate('meridian_operations_total')})`,
      legend: '{{region}}',
      isStacked: true,
    },
    { title: 'Time, median', unit: 's', query: latency(0.5), legend: '{{region}} {{level}}' },
    { title: 'Time, 99th percentile', unit: 's', query: latency(0.99), legend: '{{region}} {{level}}' },
    {
      title: 'Errors',
      unit: 'ops',
      query: `sum by (outcome) (${rate('meridian_operations_total', 'outcome!="ok"')}) > 0`,
      legend: '{{outcome}}',
    },
    {
      title: 'Refused for a limit',
      unit: 'reqps',
      query: `sum by (limit) (${rate('meridian_requests_refused_total')})`,
      legend: '{{limit}}',
    },
    { title: 'Processor', unit: 'percentunit', query: rate('process_cpu_seconds_total'), legend: '{{node}}' },
  ],
  'Between regions': [
    {
      title: 'Unreachable nodes',
      unit: 'none',
      query: `sum by (node) (1 - ${of('meridian_peer_reachable')})`,
      legend: 'from {{node}}',
    },
    {
      title: 'Changes that have not arrived, age',
      unit: 'ms',
      query: `max by (region, peer_region) (${of('meridian_replication_lag_ms')})`,
      legend: '{{region}} → {{peer_region}}',
    },
    {
      title: 'Traffic',
      unit: 'Bps',
      query: `sum by (region, peer_region) (${rate('meridian_compression_bytes_total', 'form="after"')})`,
      legend: '{{region}} → {{peer_region}}',
    },
  ],
  Stores: [
    { title: 'Keys', unit: 'short', query: `sum by (node) (${of('meridian_namespace_keys')})`, legend: '{{node}}' },
    { title: 'Free disk', unit: 'bytes', query: of('meridian_store_free_bytes'), legend: '{{node}}' },
    { title: 'Memory', unit: 'bytes', query: of('process_resident_memory_bytes'), legend: '{{node}}' },
    {
      title: 'Age of the backup',
      unit: 's',
      query: `time() - ${of('meridian_backup_covered_until_seconds')}`,
      legend: '{{node}} {{target}}',
    },
    {
      title: 'Quotas in use',
      unit: 'percentunit',
      query: `max by (namespace) (${of('meridian_namespace_quota_used_bytes')} / ${of('meridian_namespace_quota_bytes')})`,
      legend: '{{namespace}}',
    },
    {
      title: 'Deleted keys that wait for removal',
      unit: 'short',
      query: of('meridian_removal_waiting_keys'),
      legend: '{{node}}',
    },
  ],
};

const SOURCE = { type: 'prometheus', uid: '$source' };

/** `npm run grafana-board` writes it to its file. */
export function board(): unknown {
  const labelValues = (name: string, selector: string) =>
    new QueryVariableBuilder(name)
      .datasource(SOURCE)
      .query(`label_values(${selector}, ${name})`)
      .refresh(VariableRefresh.OnTimeRangeChanged);
  const builder = new DashboardBuilder('Meridian')
    .uid('meridian')
    .refresh('30s')
    .time({ from: 'now-3h', to: 'now' })
    .tooltip(DashboardCursorSync.Crosshair)
    .withVariable(new DatasourceVariableBuilder('source').type('prometheus'))
    .withVariable(labelValues('job', 'meridian_info'))
    .withVariable(
      labelValues('region', 'meridian_info{job="$job"}')
        .multi(true)
        .includeAll(true)
        .current({ text: 'All', value: '$__all' }),
    );
  for (const [title, graphs] of Object.entries(GRAPHS)) {
    builder.withRow(new RowBuilder(title));
    for (const graph of graphs) builder.withPanel(panelOf(graph));
  }
  return JSON.parse(JSON.stringify(builder.build()));
}

function panelOf({ title, unit, query, legend, isStacked }: Graph): PanelBuilder {
  const panel = new PanelBuilder().title(title).unit(unit).min(0).span(8).height(8).datasource(SOURCE);
  if (isStacked) panel.fillOpacity(30).stacking(new StackingConfigBuilder().mode(StackingMode.Normal));
  return panel.withTarget(new DataqueryBuilder().refId('A').expr(query).legendFormat(legend));
}

if (import.meta.main) writeFileSync(BOARD_FILE, JSON.stringify(board(), undefined, 2));
