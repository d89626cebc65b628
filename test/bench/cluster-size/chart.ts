import type { Costs } from './costs.ts';
import { ROWS } from './rows.ts';

const [WIDTH, HEIGHT] = [760, 420];
const PLOT = { left: 56, right: 530, top: 64, bottom: 364 };
const LABEL_HEIGHT = 18;
/** The chart has no background. These colours have a contrast of at least 3.5 to both white and near-black. */
const TEXT_COLOUR = '#768390';
const LINE_COLOURS = ['#2f81d6', '#b8770a', '#1f9460', '#d1525f', '#9a68d8', '#768390'];

interface Line {
  readonly name: string;
  readonly colour: string;
  /** For each cluster, its cost divided by that of the first. */
  readonly ratios: readonly number[];
}

/** An SVG image of the costs, relative to the first cluster. Both axes are logarithmic. It needs two or more clusters, in ascending size. */
export function chartOf(clusters: readonly Costs[]): string {
  const sizes = clusters.map(({ stores }) => stores);
  const lines = linesOf(clusters);
  const ticks = powersOfTwoAround(lines.flatMap(({ ratios }) => ratios));
  const x = logScale(sizes, PLOT.left, PLOT.right);
  const y = logScale(ticks, PLOT.bottom, PLOT.top);
  const title = 'Cost against cluster size (simulated)';
  const elements = [
    `<title>${title}</title>`,
    text(PLOT.left, 22, title, 'font-size="16" font-weight="600"'),
    text(PLOT.left, 42, `Relative to ${sizes[0]} stores, with one replica per region. Both axes are logarithmic.`),
    ...ticks.flatMap((tick) => [
      `<path d="M${PLOT.left} ${y(tick)}H${PLOT.right}" stroke="${TEXT_COLOUR}" stroke-opacity="0.3"/>`,
      text(PLOT.left - 10, y(tick) + 4, `${tick}×`, 'text-anchor="end"'),
    ]),
    ...sizes.map((size) => text(x(size), PLOT.bottom + 22, String(size), 'text-anchor="middle"')),
    text((PLOT.left + PLOT.right) / 2, PLOT.bottom + 44, 'stores', 'text-anchor="middle"'),
    ...lines.flatMap(({ colour, ratios }) => {
      const points = ratios.map((ratio, at) => [x(sizes[at]!), y(ratio)]);
      return [
        `<polyline points="${points.join(' ')}" fill="none" stroke="${colour}" stroke-width="2"/>`,
        ...points.map(([cx, cy]) => `<circle cx="${cx}" cy="${cy}" r="3" fill="${colour}"/>`),
      ];
    }),
    ...labelsOf(lines, y),
  ];
  const style = `font-family="system-ui, sans-serif" font-size="13" fill="${TEXT_COLOUR}"`;
  const size = `width="${WIDTH}" height="${HEIGHT}" viewBox="0 0 ${WIDTH} ${HEIGHT}"`;
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size} role="img" ${style}>\n  ${elements.join('\n  ')}\n</svg>\n`;
}

function linesOf(clusters: readonly Costs[]): readonly Line[] {
  return ROWS.filter(({ line }) => line).map(({ of, line }, at) => ({
    name: line!,
    colour: LINE_COLOURS[at % LINE_COLOURS.length]!,
    ratios: clusters.map((costs) => costs[of]! / clusters[0]![of]!),
  }));
}

/** Each label stands at the end of its line, or higher if another is in the way. */
function labelsOf(lines: readonly Line[], y: (ratio: number) => number): readonly string[] {
  let below = Number.POSITIVE_INFINITY;
  return lines
    .map((line) => ({ ...line, last: line.ratios.at(-1)! }))
    .sort((one, other) => one.last - other.last)
    .map(({ name, colour, last }) => {
      below = Math.min(y(last) + 4, below - LABEL_HEIGHT);
      return text(PLOT.right + 12, below, `${name}: ${last.toFixed(last < 10 ? 1 : 0)}×`, `fill="${colour}"`);
    });
}

function powersOfTwoAround(values: readonly number[]): readonly number[] {
  const lowest = Math.floor(Math.log2(Math.min(...values)));
  const highest = Math.max(lowest + 1, Math.ceil(Math.log2(Math.max(...values))));
  return Array.from({ length: highest - lowest + 1 }, (_none, at) => 2 ** (lowest + at));
}

/** Maps the first of the values to the pixel `from`, and the last to `to`. */
function logScale(values: readonly number[], from: number, to: number): (value: number) => number {
  const [first, last] = [values[0]!, values.at(-1)!];
  return (value) => Math.round(from + ((to - from) * Math.log(value / first)) / Math.log(last / first));
}

function text(x: number, y: number, content: string, attributes?: string): string {
  return `<text x="${x}" y="${y}"${attributes ? ` ${attributes}` : ''}>${content}</text>`;
}
