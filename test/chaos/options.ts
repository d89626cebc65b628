import { parseArgs } from 'node:util';
import type { Mix } from './mix.ts';
import { MIXES } from './mixes.ts';
import { isShapeName, SHAPES, type ShapeName } from './shapes.ts';

export interface Options {
  readonly mixes: readonly Mix[];
  readonly shape: ShapeName;
  readonly regions: number;
  readonly seconds: number;
  readonly seed: number;
  /** The directory for the histories. */
  readonly keep: string;
  readonly clients: number;
  readonly requestsPerSecond: number;
  readonly isRehearsal: boolean;
}

const PAD = 16;

export const HELP = `Runs regions as real processes, injects faults while clients work, and checks what the clients saw.

  node test/chaos/main.ts                          run all mixes of faults, 60 s each, with 3 regions
  node test/chaos/main.ts --mix kill --mix ring    run only these mixes
  node test/chaos/main.ts --regions 5 --seconds 300 --seed 17
  node test/chaos/main.ts --shape mixed            use several storage engines, see below
  node test/chaos/main.ts --keep FOLDER            keep the histories here (default: a folder in .meridian/chaos)
  node test/chaos/main.ts --clients 20 --rate 200  number of clients, and their total requests per second
  node test/chaos/main.ts --rehearse               use level quorum without conditions, to test that the checks find violations

${MIXES.map(({ name, description, needsDatabases }) => `  ${name.padEnd(PAD)} ${description}${needsDatabases ? ' (needs --shape mixed)' : ''}`).join('\n')}

Shapes:

${Object.entries(SHAPES)
  .map(([name, description]) => `  ${name.padEnd(PAD)} ${description}`)
  .join('\n')}

Exit code 0: no violation. 1: violations, or undecided checks. 2: wrong usage.`;

/**
 * Returns `undefined` for `--help`.
 * @throws Error with one line for wrong usage
 */
export function readOptions(args: readonly string[]): Options | undefined {
  const { values } = parseArgs({
    args: [...args],
    options: {
      mix: { type: 'string', multiple: true, default: ['all'] },
      shape: { type: 'string', default: 'embedded' },
      regions: { type: 'string', default: '3' },
      seconds: { type: 'string', default: '60' },
      seed: { type: 'string', default: '1' },
      keep: { type: 'string' },
      clients: { type: 'string', default: '20' },
      rate: { type: 'string', default: '200' },
      rehearse: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) return undefined;
  const { shape } = values;
  if (!isShapeName(shape)) throw new Error(`--shape: expected ${Object.keys(SHAPES).join(' or ')}`);
  const seed = whole('--seed', values.seed, 0, 2 ** 32 - 1);
  const regions = whole('--regions', values.regions, 3, 5);
  if (regions === 4) throw new Error('--regions: expected 3 or 5');
  return {
    mixes: values.mix.includes('all') ? mixesFor(shape) : values.mix.map((name) => mixOf(name, shape)),
    shape,
    regions,
    seconds: whole('--seconds', values.seconds, 1, 3_600),
    seed,
    keep: values.keep ?? `.meridian/chaos/seed-${seed}`,
    clients: whole('--clients', values.clients, 5, 100),
    requestsPerSecond: whole('--rate', values.rate, 1, 2_000),
    isRehearsal: values.rehearse,
  };
}

function mixesFor(shape: ShapeName): readonly Mix[] {
  return MIXES.filter(({ needsDatabases }) => shape === 'mixed' || !needsDatabases);
}

function mixOf(name: string, shape: ShapeName): Mix {
  const mix = MIXES.find((one) => one.name === name);
  if (mix?.needsDatabases && shape !== 'mixed') throw new Error(`--mix ${name} needs --shape mixed`);
  if (mix) return mix;
  throw new Error(`--mix: unknown mix '${name}', expected all, ${MIXES.map((one) => one.name).join(', ')}`);
}

function whole(flag: string, text: string, low: number, high: number): number {
  const number = Number(text);
  if (Number.isInteger(number) && number >= low && number <= high) return number;
  throw new Error(`${flag}: expected a whole number from ${low} to ${high}`);
}
