import { numberText } from '../report.ts';
import type { Costs } from './costs.ts';
import { ROWS } from './rows.ts';

/** A table in Markdown, with a column for each cluster. */
export function tableOf(clusters: readonly Costs[]): string {
  const lines = [
    ['simulated', 'unit', ...clusters.map(({ stores }) => `${stores} stores`)],
    ['---', '---', ...clusters.map(() => '---:')],
    ...ROWS.map(({ of, what, unit }) => [
      what,
      unit,
      ...clusters.map(({ [of]: value }) => (value === undefined ? '' : numberText(value, unit))),
    ]),
  ];
  return lines.map((cells) => `| ${cells.join(' | ')} |\n`).join('');
}
