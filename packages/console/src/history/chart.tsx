// An SVG line chart of a node's metrics over time.

import type { NodeHistory } from '@meridian/client/api/types';
import type { VNode } from 'preact';
import { buildSvgPath, roundUpAxisMax } from './scales.ts';

/** A node's metrics for one ten-second interval. */
export type Period = NodeHistory['periods'][number];

export interface Line {
  readonly name: string;
  /** The name of a CSS class. */
  readonly colour: string;
  readonly valueAt: (period: Period) => number | null;
}

/** The state that all charts share, so that they show the same time range and highlight the same moment. */
export interface Timeline {
  readonly periods: readonly Period[];
  readonly fromMs: number;
  readonly toMs: number;
  /** The period under the mouse pointer. If there is none, the legends show the values of the latest period. */
  readonly hoveredPeriod: Period | undefined;
  readonly onHover: (atMs: number | undefined) => void;
}

interface ChartProps {
  readonly title: string;
  readonly lines: readonly Line[];
  readonly formatValue: (value: number | null) => string;
  readonly timeline: Timeline;
}

export function Chart({ title, lines, formatValue, timeline }: ChartProps): VNode {
  const { periods, fromMs, toMs, hoveredPeriod, onHover } = timeline;
  const highest = Math.max(0, ...lines.flatMap(({ valueAt }) => periods.map((period) => valueAt(period) ?? 0)));
  const axisMax = roundUpAxisMax(highest);
  // An all-zero chart hides the axis maximum: as the only number above zero, it would be mistaken for a measurement.
  const isFlat = highest === 0;
  const legendPeriod = hoveredPeriod ?? periods.at(-1);
  const pathFor = ({ valueAt }: Line): string =>
    buildSvgPath(
      periods.map((period) => ({ atMs: period.endMs, value: valueAt(period) })),
      fromMs,
      toMs,
      axisMax,
    );
  return (
    <figure class="chart">
      <figcaption>{title}</figcaption>
      <div class="plot">
        <div class="axis values" aria-hidden="true">
          <span>{isFlat ? '' : formatValue(axisMax)}</span>
          <span>0</span>
        </div>
        <svg
          viewBox="0 0 100 100"
          preserveAspectRatio="none"
          role="img"
          aria-label={isFlat ? `${title}, nothing above 0` : `${title}, from 0 to ${formatValue(axisMax)}`}
          onPointerMove={({ currentTarget, clientX }) => {
            const { left, width } = currentTarget.getBoundingClientRect();
            onHover(fromMs + ((toMs - fromMs) * (clientX - left)) / width);
          }}
          onPointerLeave={() => onHover(undefined)}
        >
          <path class="grid" d="M0 0H100M0 50H100M0 100H100" />
          {hoveredPeriod && (
            <path class="pointer" d={`M${(100 * (hoveredPeriod.endMs - fromMs)) / (toMs - fromMs)} 0V100`} />
          )}
          {lines.toReversed().map((line) => (
            <path key={line.name} class={line.colour} d={pathFor(line)} />
          ))}
        </svg>
        <div class="axis times">
          <span>{Math.round((toMs - fromMs) / 60_000)} min ago</span>
          <span>now</span>
        </div>
      </div>
      <ul>
        {lines.map(({ name, colour, valueAt }) => (
          <li key={name}>
            <span class={`dot ${colour}`} />
            {name} <b class="figure">{formatValue(legendPeriod ? valueAt(legendPeriod) : null)}</b>
          </li>
        ))}
      </ul>
    </figure>
  );
}
