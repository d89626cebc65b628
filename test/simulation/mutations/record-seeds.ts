import { availableParallelism } from 'node:os';
import { readOptions, refuse, wholeNumber } from '../arguments.ts';
import { keepSeed, knownSeeds } from './known-seeds.ts';
import { MutatedProcess } from './mutated-process.ts';
import { MUTATIONS } from './table.ts';

const values = readOptions({
  bug: { type: 'string' },
  missing: { type: 'boolean', default: false },
  jobs: { type: 'string', default: String(availableParallelism()) },
  help: { type: 'boolean', default: false },
});

if (values.help) {
  console.log(`Searches for the planted bugs that need a seed, and writes each seed to known-seeds.json at once.

  --bug NAME,NAME  only these bugs
  --missing        only those that have no seed yet
  --jobs 2         how many processes search side by side`);
  process.exit(0);
}

const jobs = wholeNumber('jobs', values.jobs);
const foundBySeeds = Object.entries(MUTATIONS).flatMap(([name, { foundBy }]) => ('kind' in foundBy ? name : []));
const names = values.bug?.split(',') ?? foundBySeeds;
for (const name of names)
  if (!foundBySeeds.includes(name)) refuse(`${name} is no bug that seeds find. \`npm run sim -- --table\` lists them.`);

const waiting = names.filter((name) => !values.missing || knownSeeds()[name] === undefined);
const notFound: string[] = [];
await Promise.all(Array.from({ length: Math.min(jobs, waiting.length) }, searchWaiting));
if (notFound.length > 0) {
  console.log(`These bugs were not found: ${notFound.join()}`);
  process.exitCode = 1;
}

async function searchWaiting(): Promise<void> {
  let mutated = new MutatedProcess();
  for (let name = waiting.shift(); name !== undefined; name = waiting.shift()) {
    const startedAtMs = performance.now();
    const finding = await mutated.find(name).catch(() => {
      // The process has printed its error, and has ended.
      mutated = new MutatedProcess();
      return undefined;
    });
    keepSeed(name, finding?.seed);
    if (!finding) notFound.push(name);
    const seconds = ((performance.now() - startedAtMs) / 1000).toFixed(1);
    console.log(`${seconds.padStart(6)} s  ${name}: ${finding ? `seed ${finding.seed}` : 'not found'}`);
  }
  mutated.stop();
}
