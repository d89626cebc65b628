import { isDeepStrictEqual } from 'node:util';
import { kindCalled, readOptions, refuse, wholeNumber } from './arguments.ts';
import { failureOf, importRunSeed, KINDS, type RunSeed, replayCommand, SIMULATOR } from './kinds.ts';
import { importMutated } from './mutated-modules.ts';
import { MUTATIONS, seedsOf } from './mutations.ts';

const values = readOptions({
  seed: { type: 'string' },
  seeds: { type: 'string', default: '200' },
  from: { type: 'string' },
  kind: { type: 'string' },
  bug: { type: 'string' },
  table: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
});

if (values.help) {
  console.log(`Runs the simulator: real nodes on simulated ports.

  npm run sim -- --seed 17              one seed, twice, with its story
  npm run sim -- --seeds 1000 --from 1  many
  npm run sim -- --kind watch           many of one kind
  npm run sim -- --kind K --seed 17     one seed of that kind
  npm run sim -- --table                the bugs that the simulator must find, each a change to the source
  npm run sim -- --bug NAME             with one of these bugs, until a seed finds it
  npm run sim -- --bug NAME --seed 17   the same in one seed

The kinds: ${Object.keys(KINDS).join(', ')}.`);
  process.exit(0);
}

if (values.table) {
  for (const [name, { rule, seedsMax, knownSeed }] of Object.entries(MUTATIONS))
    console.log(`${name.padEnd(30)}${`seed ${knownSeed} of ${seedsMax}`.padEnd(20)}${rule}`);
  process.exit(0);
}

const { bug } = values;
const mutation = bug === undefined ? undefined : MUTATIONS[bug];
if (bug !== undefined && !mutation) refuse(`There is no bug called ${bug}. \`npm run sim -- --table\` lists them.`);
const kind = values.kind === undefined ? undefined : kindCalled(values.kind);
const module = kind?.module ?? mutation?.module ?? SIMULATOR;
const runSeed =
  bug === undefined ? await importRunSeed(module) : ((await importMutated(module, bug)).runSeed as RunSeed);

if (values.seed !== undefined) {
  const seed = wholeNumber('seed', values.seed);
  const first = await runSeed(seed);
  const { failure, ...figures } = first;
  if (typeof failure === 'object' && failure.story) console.log(failure.story.join('\n'));
  console.log(`seed ${seed}: ${failureOf(first) ?? 'all invariants hold'}\n${JSON.stringify(figures)}`);
  const { failure: again, ...figuresAgain } = await runSeed(seed);
  const isSame = isDeepStrictEqual(figures, figuresAgain) && (failure === undefined) === (again === undefined);
  console.log(isSame ? 'A second run gave the same.' : `A second run differs: ${JSON.stringify(figuresAgain)}`);
  process.exit(failure === undefined && isSame ? 0 : 1);
}

const from = values.from === undefined ? (kind?.first ?? 1) : wholeNumber('from', values.from);
const startedAtMs = performance.now();
let failures = 0;
let tried = 0;
for (const seed of mutation ? seedsOf(mutation) : seedsFrom(from, wholeNumber('seeds', values.seeds))) {
  const failure = failureOf(await runSeed(seed));
  tried += 1;
  if (process.stderr.isTTY) process.stderr.write(`\r${tried} seeds, ${failures} failed`);
  if (failure === undefined) continue;
  failures += 1;
  console.log(`${process.stderr.isTTY ? '\n' : ''}seed ${seed}: ${failure}\n  again: ${commandFor(seed)}`);
  if (mutation) break;
}
console.log(
  `${process.stderr.isTTY ? '\n' : ''}${tried} seeds, ${failures} failed, ${((performance.now() - startedAtMs) / 1000).toFixed(1)} s`,
);
process.exit(failures > 0 === (mutation !== undefined) ? 0 : 1);

function commandFor(seed: number): string {
  if (mutation) return `npm run sim -- --seed ${seed} --bug ${bug}${kind ? ` --kind ${values.kind}` : ''}`;
  return values.kind === undefined ? `make sim SEED=${seed}` : replayCommand(values.kind, seed);
}

function* seedsFrom(first: number, count: number): Generator<number> {
  for (let seed = first; seed < first + count; seed++) yield seed;
}
