import { isDeepStrictEqual } from 'node:util';
import { kindCalled, readOptions, refuse, wholeNumber } from './arguments.ts';
import { CLUSTER, failureOf, importRunSeed, OTHER_KINDS, type RunSeed, replayCommand } from './kinds.ts';
import { findMutation } from './mutations/find-mutation.ts';
import { importMutated } from './mutations/mutated-modules.ts';
import { MUTATIONS } from './mutations/table.ts';

const values = readOptions({
  seed: { type: 'string' },
  seeds: { type: 'string' },
  from: { type: 'string' },
  kind: { type: 'string' },
  bug: { type: 'string' },
  table: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
});

if (values.help) {
  const [{ WORKLOADS }, { FAULTS }, { SETTINGS }, { GROUPS }] = await Promise.all([
    import('./workloads/table.ts'),
    import('./faults/table.ts'),
    import('./runner/settings.ts'),
    import('./runner/plan.ts'),
  ]);
  const list = (table: Readonly<Record<string, { readonly about: string }>>): string =>
    Object.entries(table)
      .map(([name, { about }]) => `  ${name.padEnd(18)}${about}`)
      .join('\n');
  console.log(`Runs the simulator: real nodes on simulated ports.

  npm run sim -- --seed 17                      one seed, twice, with its story if it fails
  npm run sim -- --seeds 1000 --from 1          many
  npm run sim -- --kind watch+lost-disks        with these parts
  npm run sim -- --table                        the bugs that the simulator must find, each a change to the source
  npm run sim -- --bug NAME                     with one of these bugs, until it is found
  npm run sim -- --bug NAME --kind K --seeds 9  how many of these seeds find it

A kind joins names with "+". The seed draws the workloads unless one is named, the faults likewise, and further settings.
A kind that names a fault has the settings from old-defaults on only if it names them too.

Workloads:\n${list(WORKLOADS)}\n\nFaults:\n${list(FAULTS)}\n\nSettings:\n${list(SETTINGS)}\n\nShort forms:\n${list(GROUPS)}

These kinds have a script of their own: ${Object.keys(OTHER_KINDS).join(', ')}.`);
  process.exit(0);
}

if (values.table) {
  for (const [name, { rule, foundBy }] of Object.entries(MUTATIONS))
    console.log(`${name}\n  breaks: ${rule}\n  found by: ${'kind' in foundBy ? foundBy.kind : foundBy.scenario}`);
  process.exit(0);
}

const { bug } = values;
const hasRange = values.seeds !== undefined || values.from !== undefined;
if (values.seed !== undefined && hasRange) refuse('--seed runs one seed, and does not go with --seeds or --from.');
if (bug !== undefined && !Object.hasOwn(MUTATIONS, bug))
  refuse(`There is no bug called ${bug}. \`npm run sim -- --table\` lists them.`);
if (bug !== undefined && values.kind === undefined) {
  if (values.seed !== undefined || hasRange)
    refuse('A bug takes seeds only together with --kind. --table has the kind that finds it.');
  const finding = await findMutation(bug);
  console.log(
    finding ? `${finding.seed ? `seed ${finding.seed}` : 'an assertion'}: ${finding.message}` : 'It was not found.',
  );
  process.exit(finding ? 0 : 1);
}

const kind = values.kind ?? CLUSTER;
const { module, names } = await kindCalled(kind);
const runSeed =
  bug === undefined ? await importRunSeed(module) : ((await importMutated(module, bug)).runSeed as RunSeed);

if (values.seed !== undefined) {
  const seed = wholeNumber('seed', values.seed);
  const first = await runSeed(seed, names);
  const { failure, ...figures } = first;
  if (typeof failure === 'object' && failure.story) console.log(failure.story.join('\n'));
  console.log(`seed ${seed}: ${failureOf(first) ?? 'all invariants hold'}\n${JSON.stringify(figures)}`);
  const { failure: again, ...figuresAgain } = await runSeed(seed, names);
  const isSame = isDeepStrictEqual(figures, figuresAgain) && (failure === undefined) === (again === undefined);
  console.log(isSame ? 'A second run gave the same.' : `A second run differs: ${JSON.stringify(figuresAgain)}`);
  process.exit(failure === undefined && isSame ? 0 : 1);
}

const [from, count] = [wholeNumber('from', values.from ?? '1'), wholeNumber('seeds', values.seeds ?? '200')];
const startedAtMs = performance.now();
const newLine = process.stderr.isTTY ? '\n' : '';
let failures = 0;
for (let seed = from; seed < from + count; seed++) {
  const failure = failureOf(await runSeed(seed, names));
  if (process.stderr.isTTY) process.stderr.write(`\r${seed - from + 1} seeds, ${failures} failed`);
  if (failure === undefined) continue;
  failures += 1;
  const again = bug ? `npm run sim -- --bug ${bug} --kind ${kind} --seed ${seed}` : replayCommand(kind, seed);
  console.log(`${newLine}seed ${seed}: ${failure}\n  again: ${again}`);
}
console.log(`${newLine}${count} seeds, ${failures} failed, ${((performance.now() - startedAtMs) / 1000).toFixed(1)} s`);
process.exit(failures > 0 === (bug !== undefined) ? 0 : 1);
