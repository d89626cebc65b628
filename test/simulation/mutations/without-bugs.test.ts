import { describe, expect, it } from 'vitest';
import { failureOf, importRunSeed, kindOf, replayCommand } from '../kinds.ts';
import { knownSeeds } from './known-seeds.ts';
import { MUTATIONS } from './table.ts';

/** `make test` has the runs that find at least this many bugs, and CI has the others. */
const QUICK_FROM_BUGS = 5;

const seeds = knownSeeds();
const finds = Object.entries(MUTATIONS).flatMap(([bug, { foundBy }]) =>
  'kind' in foundBy ? { bug, kind: foundBy.kind, seed: seeds[bug] ?? 1 } : [],
);

it('each planted bug that needs a seed has a recorded one', () => {
  const unrecorded = finds.map(({ bug }) => bug).filter((bug) => seeds[bug] === undefined);
  expect(unrecorded, 'Run "make bug-seeds MISSING=1".').toEqual([]);
});

// A run that notices a planted bug is likely to notice a real one of that kind. So the tests use these seeds.
describe('a run that finds planted bugs passes without them', () => {
  for (const [command, found] of Map.groupBy(finds, ({ kind, seed }) => replayCommand(kind, seed)))
    it(command, { tags: found.length >= QUICK_FROM_BUGS ? [] : 'ci' }, async () => {
      const { kind, seed } = found[0]!;
      const { module, names } = kindOf(kind);
      const outcome = await (await importRunSeed(module))(seed, names);
      expect(failureOf(outcome)).toBeUndefined();
      // A cluster that refuses everything would break no invariant.
      if (names) expect(outcome.counts?.acknowledged).toBeGreaterThan(20);
    });
});
