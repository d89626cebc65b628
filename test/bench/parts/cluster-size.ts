import { writeFileSync } from 'node:fs';
import { chartOf } from '../cluster-size/chart.ts';
import { type Costs, costsOf } from '../cluster-size/costs.ts';
import { ROWS, type Row, TARGET_STORES_MAX } from '../cluster-size/rows.ts';
import { storesIn } from '../cluster-size/shape.ts';
import { tableOf } from '../cluster-size/table.ts';
import { type Figure, figure } from '../figure.ts';
import type { Part } from './part.ts';

/** Compares the costs of simulated clusters of several sizes. It starts no process: the nodes run in this one, in virtual time. */
export const clusterSizePart: Part = async ({ options: { shapes, tableFile, chartFile }, say }) => {
  const clusters: Costs[] = [];
  for (const shape of shapes) {
    say(`a simulated cluster of ${storesIn(shape)} stores`);
    clusters.push(await costsOf(shape));
    // The largest cluster takes most of the time, so an interrupted run keeps the results of the others.
    if (tableFile) writeFileSync(tableFile, tableOf(clusters));
    if (chartFile && storesIn(shape) > clusters[0]!.stores) writeFileSync(chartFile, chartOf(clusters));
  }
  return ROWS.flatMap((row) => clusters.flatMap((costs) => measure(row, costs, clusters[0]!) ?? []));
};

function measure({ of, what, unit, target }: Row, costs: Costs, smallest: Costs): Figure | undefined {
  const measured = costs[of];
  if (measured === undefined) return undefined;
  const common = { part: 'cluster-size', what: `${what}, ${costs.stores} simulated stores`, unit, measured } as const;
  const wanted = costs.stores <= TARGET_STORES_MAX ? target : undefined;
  if (wanted && 'atMost' in wanted)
    return figure({ ...common, beside: { what: 'the limit', value: wanted.atMost }, target: { atMost: 1 } });
  const beside = { what: `${smallest.stores} stores`, value: smallest[of]! };
  return figure({ ...common, beside, target: wanted && { atMost: wanted.timesSmallest } });
}
