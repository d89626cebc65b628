import { describe, expect, it } from 'vitest';
import { failureOf, importRunSeed, kindOf, replayCommand } from '../kinds.ts';
import { knownSeeds } from './known-seeds.ts';
import { MUTATIONS } from './table.ts';

/** Of each of these kinds, `make test` has the run that finds most bugs. */
export const MAIN_KINDS = [
  'eventual+usual-faults+plain',
  'registers+hot-key+usual-faults+plain',
  'transactions+lossy-calls+many-stores+plain',
  'mixed+usual-faults+long-splits',
  'watch+usual-faults+plain',
  'leases',
  'laws',
  'backups',
];

type Tier = 'quick' | 'ci' | 'release';

const seeds = knownSeeds();
export const FINDS = Object.entries(MUTATIONS).flatMap(([bug, { foundBy }]) =>
  'kind' in foundBy ? { bug, kind: foundBy.kind, seed: seeds[bug] ?? 1 } : [],
);
const RUNS = [...Map.groupBy(FINDS, ({ kind, seed }) => replayCommand(kind, seed)).values()]
  .map((found) => ({ ...found[0]!, bugs: found.length }))
  .sort((one, other) => other.bugs - one.bugs);

/** CI has each other run that finds several bugs. */
function tierOf({ kind, seed, bugs }: (typeof RUNS)[number]): Tier {
  const isBest = RUNS.find((best) => best.kind === kind)?.seed === seed;
  if (isBest && MAIN_KINDS.includes(kind)) return 'quick';
  return bugs > 1 ? 'ci' : 'release';
}

/** A run that notices a planted bug is likely to notice a real one of that kind. So the tests use these seeds. */
export function itPassesRecordedRuns(...tiers: readonly Tier[]): void {
  describe('a run that finds planted bugs passes without them', () => {
    for (const run of RUNS.filter((each) => tiers.includes(tierOf(each)))) {
      const { kind, seed } = run;
      it(replayCommand(kind, seed), { tags: tierOf(run) === 'ci' ? 'ci' : [] }, async () => {
        const { module, names } = kindOf(kind);
        const outcome = await (await importRunSeed(module))(seed, names);
        expect(failureOf(outcome)).toBeUndefined();
        // A cluster that rejects everything would break no invariant.
        if (names) expect(outcome.counts?.acknowledged).toBeGreaterThan(20);
      });
    }
  });
}
