// A node's activity charts: request rate, latency, errors and replication lag.

import type { NodeHistory } from '@meridian/client/api/types';
import { countText, durationText } from '@meridian/client/reports/figures';
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { Chart, type Line, type Period } from './chart.tsx';
import { chooseSpanMinutes } from './scales.ts';

const perSecond = (count: number, { lengthMs }: Period): number => (1_000 * count) / lengthMs;

const REQUESTS: readonly Line[] = [
  { name: 'key operations', colour: 'first', valueAt: (period) => perSecond(period.operations, period) },
];
const LATENCY: readonly Line[] = [
  { name: 'average', colour: 'first', valueAt: ({ meanMs }) => meanMs },
  { name: 'p99', colour: 'second', valueAt: ({ p99Ms }) => p99Ms },
];
const ERRORS: readonly Line[] = [
  { name: 'failed', colour: 'failed', valueAt: (period) => perSecond(period.failed, period) },
  { name: 'rejected by a limit', colour: 'third', valueAt: (period) => perSecond(period.refused, period) },
];
/** CSS classes. The replication lag chart shows at most this many regions, each in one of these colours. */
const COLOURS = ['first', 'second', 'third'];

export function Charts({ history }: { readonly history: NodeHistory }): VNode {
  const [hoveredAtMs, setHoveredAtMs] = useState<number>();
  const toMs = history.nowMs;
  const fromMs = toMs - 60_000 * chooseSpanMinutes(toMs - (history.periods[0]?.endMs ?? toMs));
  const periods = history.periods.filter(({ endMs }) => endMs >= fromMs && endMs <= toMs);
  const hoveredPeriod =
    hoveredAtMs === undefined ? undefined : (periods.find(({ endMs }) => endMs >= hoveredAtMs) ?? periods.at(-1));
  const timeline = { periods, fromMs, toMs, hoveredPeriod, onHover: setHoveredAtMs };
  // A series without errors gets a neutral colour, because a red line would look like trouble even at zero.
  const errors = ERRORS.map((line) =>
    periods.some((period) => line.valueAt(period)) ? line : { ...line, colour: 'idle' },
  );
  const lags = lagLines(periods);
  return (
    <section>
      <h2>
        Activity at {history.node} <span class="hint">{headingHint(hoveredPeriod, periods)}</span>
      </h2>
      <div class="charts">
        <Chart title="Requests per second" lines={REQUESTS} formatValue={rateText} timeline={timeline} />
        <Chart title="Latency" lines={LATENCY} formatValue={durationText} timeline={timeline} />
        <Chart title="Errors per second" lines={errors} formatValue={rateText} timeline={timeline} />
        {lags.length > 0 && (
          <Chart title="Replication lag" lines={lags} formatValue={durationText} timeline={timeline} />
        )}
      </div>
    </section>
  );
}

function headingHint(pointed: Period | undefined, periods: readonly Period[]): string {
  if (pointed) return `in the ten seconds before ${new Date(pointed.endMs).toISOString().slice(11, 19)} UTC`;
  return periods.length === 0 ? 'The first data appears ten seconds after the node starts.' : '';
}

/** Makes a line for each of the regions with the highest lag. They are sorted by name, so that colours do not swap when lags change. */
function lagLines(periods: readonly Period[]): readonly Line[] {
  const highestLagMsByRegion = new Map<string, number>();
  for (const [name, lagMs] of periods.flatMap((period) => Object.entries(period.lagMs)))
    highestLagMsByRegion.set(name, Math.max(lagMs, highestLagMsByRegion.get(name) ?? 0));
  const names = [...highestLagMsByRegion].sort(([, one], [, other]) => other - one).map(([name]) => name);
  return names
    .slice(0, COLOURS.length)
    .sort()
    .map((name, at) => ({
      name,
      colour: COLOURS[at] as string,
      valueAt: ({ lagMs }) => (Object.hasOwn(lagMs, name) ? (lagMs[name] as number) : null),
    }));
}

function rateText(rate: number | null): string {
  return rate !== null && rate < 10 ? String(Number(rate.toFixed(1))) : countText(rate);
}
