import { describe, expect, it } from 'vitest';
import { failureOf, importRunSeed, kindOf, replayCommand } from '../kinds.ts';
import { knownSeeds } from './known-seeds.ts';
import { MUTATIONS } from './table.ts';

/** Of each of these kinds, `make test` has the run that finds most bugs. CI has all other runs. */
const MAIN_KINDS = [
  'eventual+usual-faults+plain',
  'registers+hot-key+usual-faults+plain',
  'transactions+lossy-calls+many-stores+plain',
  'mixed+usual-faults+long-splits',
  'watch+usual-faults+plain',
  'leases',
  'laws',
  'backups',
];

const seeds = knownSeeds();
const finds = Object.entries(MUTATIONS).flatMap(([bug, { foundBy }]) =>
  'kind' in foundBy ? { bug, kind: foundBy.kind, seed: seeds[bug] ?? 1 } : [],
);

it('each planted bug that needs a seed has a recorded one', () => {
  const unrecorded = finds.map(({ bug }) => bug).filter((bug) => seeds[bug] === undefined);
  expect(unrecorded, 'Run "make bug-seeds MISSING=1".').toEqual([]);
});

it('each main kind has a run', () => {
  expect(finds.map(({ kind }) => kind)).toEqual(expect.arrayContaining(MAIN_KINDS));
});

// A run that notices a planted bug is likely to notice a real one of that kind. So the tests use these seeds.
describe('a run that finds planted bugs passes without them', () => {
  const runs = [...Map.groupBy(finds, ({ kind, seed }) => replayCommand(kind, seed)).values()]
    .map((found) => ({ ...found[0]!, bugs: found.length }))
    .sort((one, other) => other.bugs - one.bugs);
  for (const { kind, seed } of runs) {
    const isQuick = MAIN_KINDS.includes(kind) && runs.find((best) => best.kind === kind)?.seed === seed;
    it(replayCommand(kind, seed), { tags: isQuick ? [] : 'ci' }, async () => {
      const { module, names } = kindOf(kind);
      const outcome = await (await importRunSeed(module))(seed, names);
      expect(failureOf(outcome)).toBeUndefined();
      // A cluster that refuses everything would break no invariant.
      if (names) expect(outcome.counts?.acknowledged).toBeGreaterThan(20);
    });
  }
});
