// Axis scales and SVG paths for the charts.

/** A value at a time. `null` makes a gap in the line. */
export interface Sample {
  readonly atMs: number;
  readonly value: number | null;
}

/** The time spans that charts can show. With a fixed hour, the few samples of a newly started node would be squeezed at the right edge. */
const SPANS_MINUTES = [5, 15, 30, 60] as const;

/** How many minutes the charts show, if the oldest sample has this age. */
export function chooseSpanMinutes(ageMs: number): number {
  return SPANS_MINUTES.find((minutes) => ageMs <= minutes * 60_000) ?? 60;
}

/** The smallest of 1, 2, 5, 10, 20 and so on that is at least `value`. */
export function roundUpAxisMax(value: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(1, value)));
  return ([1, 2, 5].find((step) => step * power >= value) ?? 10) * power;
}

/**
 * Makes an SVG path in a box of 100 by 100. Each unbroken run of samples begins with a line of length zero, so that an isolated sample is
 * drawn as a dot.
 */
export function buildSvgPath(samples: readonly Sample[], fromMs: number, toMs: number, axisMax: number): string {
  return samples
    .map(({ atMs, value }, at) => {
      if (value === null) return '';
      const point = `${((100 * (atMs - fromMs)) / (toMs - fromMs)).toFixed(1)} ${(100 - (100 * value) / axisMax).toFixed(1)}`;
      return (samples[at - 1]?.value ?? null) === null ? `M${point}h0` : `L${point}`;
    })
    .join('');
}
