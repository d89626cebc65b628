import { parseArgs } from 'node:util';
import { type Shape, shapeOf, storesIn } from './cluster-size/shape.ts';

export const PARTS = [
  'client',
  'get',
  'put',
  'redis',
  'redis-channels',
  'redis-scripts',
  'merging',
  'access',
  'tls',
  'overload',
  'regions',
  'scaling',
  'quorum',
  'strong',
  'latency',
  'rounds',
  'far',
  'home',
  'transactions',
  'lag',
  'watch',
  'bytes',
  'catch-up',
  'loss',
  'layout',
  'join',
  'compare',
  'memory',
  'ycsb',
  'expiry',
  'postgres',
  'postgres-cache',
  'growth',
  'size',
  'backup',
  'compression',
  'cluster-size',
] as const;
export type PartName = (typeof PARTS)[number];

export interface Options {
  readonly parts: readonly PartName[];
  /** How often each side is measured. The result is the median. */
  readonly rounds: number;
  /** How long each side is loaded in each round. */
  readonly loadSeconds: number;
  /** How often a load is repeated at most, until its rate is steady. */
  readonly warmUpRunsMax: number;
  /** The warm-up of a load with a fixed rate. */
  readonly warmUpSeconds: number;
  readonly lagSeconds: number;
  /** How long transfers between two hot keys are counted. */
  readonly hotSeconds: number;
  readonly catchUpKeys: number;
  readonly catchUpRounds: number;
  readonly backlogKeys: number;
  /** In a region that gets one more store. */
  readonly movingKeys: number;
  /** In a cluster whose second region is far away. */
  readonly joinedKeys: number;
  /** How long a region is loaded while its layout changes. */
  readonly changeSeconds: number;
  readonly comparedKeys: number;
  /** For each of these, a new node is loaded with so many keys. */
  readonly growthKeys: readonly number[];
  /** The sizes of two stores whose upkeep is compared. */
  readonly sizesGiB: readonly [small: number, large: number];
  readonly backupKeys: number;
  readonly ycsbKeys: number;
  readonly ycsbSeconds: number;
  readonly expiryMinutes: number;
  /** The simulated clusters, in ascending size. */
  readonly shapes: readonly Shape[];
  /** Where to write their costs, as Markdown and as SVG. */
  readonly tableFile: string | undefined;
  readonly chartFile: string | undefined;
  readonly isJson: boolean;
}

export const HELP = `Compares Meridian with a bare Fastify route, with Garage and Valkey, and with etcd and pgbench if they are installed, and prints the ratios.

  npm run bench                    run all parts, in about three hours
  npm run bench -- --quick         run all parts faster, and less precisely
  npm run bench -- --only put      run one part, or several: --only get --only put
                                   (${PARTS.join(', ')})
  npm run bench -- --rounds 9      run more rounds (choose an odd number)
  npm run bench -- --only growth --keys 10000000
                                   load more keys, in the parts growth, backup and ycsb
  npm run bench -- --only size --gibibytes 5
                                   compare stores of 5 GiB and a tenth of that, instead of 20
  npm run bench -- --only cluster-size --shape 3x1 --shape 3x9
                                   simulate three regions of one store, and of nine (default: 3x1, 3x3, 3x9, 3x33)
  npm run bench -- --only cluster-size --table costs.md --chart costs.svg
                                   also write the costs of these clusters as a table and a chart
  npm run bench -- --json          print the figures as JSON

test/bench/README.md explains how each figure is measured.`;

const ROUNDS_MAX = 15;
const FULL = {
  rounds: 3,
  loadSeconds: 2,
  warmUpRunsMax: 30,
  warmUpSeconds: 15,
  lagSeconds: 10,
  hotSeconds: 12,
  catchUpKeys: 100_000,
  catchUpRounds: 2,
  backlogKeys: 200_000,
  movingKeys: 400_000,
  joinedKeys: 1_000_000,
  changeSeconds: 20,
  comparedKeys: 1_000_000,
  growthKeys: [100_000, 1_000_000],
  sizesGiB: [2, 20] as const,
  backupKeys: 1_000_000,
  ycsbKeys: 1_000_000,
  ycsbSeconds: 60,
  expiryMinutes: 60,
  shapes: ['3x1', '3x3', '3x9', '3x33'],
};
const QUICK = {
  rounds: 2,
  loadSeconds: 1,
  warmUpRunsMax: 1,
  warmUpSeconds: 2,
  lagSeconds: 2,
  hotSeconds: 3,
  catchUpKeys: 30_000,
  catchUpRounds: 1,
  backlogKeys: 40_000,
  movingKeys: 100_000,
  joinedKeys: 100_000,
  changeSeconds: 15,
  comparedKeys: 100_000,
  growthKeys: [100_000],
  sizesGiB: [0.1, 1] as const,
  backupKeys: 100_000,
  ycsbKeys: 100_000,
  ycsbSeconds: 5,
  expiryMinutes: 4,
  shapes: ['3x1', '3x3'],
};

/**
 * Returns `undefined` for `--help`.
 * @throws Error with one line for wrong usage
 */
export function readOptions(args: readonly string[]): Options | undefined {
  const { values } = parseArgs({
    args: [...args],
    options: {
      quick: { type: 'boolean', default: false },
      only: { type: 'string', multiple: true, default: [] },
      rounds: { type: 'string' },
      keys: { type: 'string' },
      gibibytes: { type: 'string' },
      shape: { type: 'string', multiple: true },
      table: { type: 'string' },
      chart: { type: 'string' },
      json: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) return undefined;
  const size = values.quick ? QUICK : FULL;
  const rounds = values.rounds === undefined ? size.rounds : Number(values.rounds);
  if (!Number.isInteger(rounds) || rounds < 1 || rounds > ROUNDS_MAX) {
    throw new Error(`--rounds: expected a whole number from 1 to ${ROUNDS_MAX}`);
  }
  const largeGiB = Number(values.gibibytes ?? size.sizesGiB[1]);
  if (!(largeGiB >= 1)) throw new Error('--gibibytes: expected a number from 1');
  const sizesGiB = [largeGiB / 10, largeGiB] as const;
  const parts = partsOf(values.only);
  if ((values.shape ?? values.table ?? values.chart) !== undefined && !parts.includes('cluster-size'))
    throw new Error('--shape, --table and --chart need the part cluster-size');
  const shapes = (values.shape ?? size.shapes).map(shapeOf).sort((one, other) => storesIn(one) - storesIn(other));
  if (values.chart !== undefined && new Set(shapes.map(storesIn)).size < 2)
    throw new Error('--chart: expected shapes of two or more sizes');
  const files = { tableFile: values.table, chartFile: values.chart };
  return { ...size, ...sizesOf(values.keys), ...files, sizesGiB, shapes, rounds, parts, isJson: values.json };
}

function partsOf(names: readonly string[]): readonly PartName[] {
  const unknown = names.find((name) => !PARTS.some((part) => part === name));
  if (unknown !== undefined) throw new Error(`--only: unknown part '${unknown}', expected ${PARTS.join(', ')}`);
  return names.length === 0 ? PARTS : PARTS.filter((part) => names.includes(part));
}

function sizesOf(given: string | undefined): Partial<Options> {
  if (given === undefined) return {};
  const keys = Number(given);
  if (!Number.isInteger(keys / 10) || keys < 10_000) throw new Error('--keys: expected tens, from 10000');
  return { growthKeys: [keys], backupKeys: keys, ycsbKeys: keys };
}
