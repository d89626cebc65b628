import { parseArgs } from 'node:util';
import { importMutated } from './mutated-modules.ts';
import { MUTATIONS, seedsOf } from './mutations.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string' },
    seeds: { type: 'string', default: '200' },
    from: { type: 'string', default: '1' },
    bug: { type: 'string' },
    table: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});

if (values.help) {
  console.log(`Runs the simulator: real nodes on simulated ports.

  npm run sim -- --seed 17              one seed, twice, with its story
  npm run sim -- --seeds 1000 --from 1  many
  npm run sim -- --from 3000001         seeds in which every operation meets all others
  npm run sim -- --from 4000001         seeds with many watchers
  npm run sim -- --table                the bugs that the simulator must find, each a change to the source
  npm run sim -- --bug NAME             with one of these bugs, until a seed finds it
  npm run sim -- --bug NAME --seed 17   the same in one seed`);
  process.exit(0);
}

if (values.table) {
  for (const [name, { rule, seedsMax, knownSeed }] of Object.entries(MUTATIONS))
    console.log(`${name.padEnd(30)}${`seed ${knownSeed} of ${seedsMax}`.padEnd(20)}${rule}`);
  process.exit(0);
}

const { bug } = values;
const mutation = bug === undefined ? undefined : MUTATIONS[bug];
if (bug !== undefined && !mutation) {
  console.error(`There is no bug called ${bug}. \`npm run sim -- --table\` lists them.`);
  process.exit(2);
}

const { runSeed } = (
  bug === undefined ? await import('./run.ts') : await importMutated(mutation?.module ?? 'test/simulation/run.ts', bug)
) as typeof import('./run.ts');

if (values.seed !== undefined) {
  const seed = Number(values.seed);
  const first = await runSeed(seed);
  const second = await runSeed(seed);
  // The models of the core tell no story.
  if (first.failure?.story) console.log(first.failure.story.join('\n'));
  // The runs of leases report a failure as plain text.
  const outcome = first.failure ? (first.failure.message ?? JSON.stringify(first.failure)) : 'all invariants hold';
  console.log(`seed ${seed}: ${outcome}`);
  console.log(
    `${first.events} events, ${first.messages} messages, ${first.acknowledged} acknowledged writes, ${first.reads} reads, ${first.removed} removed records, ${Math.round(first.virtualMs / 1000)} s of virtual time`,
  );
  console.log(
    `trace ${first.hash}${first.hash === second.hash ? ', the same twice' : `, but ${second.hash} the second time`}`,
  );
  process.exit(first.failure || first.hash !== second.hash ? 1 : 0);
}

const startedAtMs = performance.now();
let failures = 0;
let tried = 0;
for (const seed of mutation ? seedsOf(mutation) : seedsFrom(Number(values.from), Number(values.seeds))) {
  const { failure } = await runSeed(seed);
  tried += 1;
  if (process.stderr.isTTY) process.stderr.write(`\r${tried} seeds, ${failures} failed`);
  if (!failure) continue;
  failures += 1;
  const again = mutation ? `npm run sim -- --seed ${seed} --bug ${bug}` : `make sim SEED=${seed}`;
  console.log(`${process.stderr.isTTY ? '\n' : ''}seed ${seed}: ${failure.message}\n  again: ${again}`);
  if (mutation) break;
}
console.log(
  `${process.stderr.isTTY ? '\n' : ''}${tried} seeds, ${failures} failed, ${((performance.now() - startedAtMs) / 1000).toFixed(1)} s`,
);
process.exit(failures > 0 === (mutation !== undefined) ? 0 : 1);

function* seedsFrom(from: number, count: number): Generator<number> {
  for (let seed = from; seed < from + count; seed++) yield seed;
}
