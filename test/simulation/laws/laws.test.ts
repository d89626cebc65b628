import { expect, it } from 'vitest';
import { runs } from '../../support/runs.ts';
import { type History, historyOf, type Step, WORKLOADS } from './histories.ts';
import { HistoryRun } from './history-run.ts';
import { HISTORIES_PER_SEED, lawsBrokenBy, runSeed } from './run.ts';

const SEEDS = runs(20);

it(`keeps the laws of merging in ${SEEDS * HISTORIES_PER_SEED} random histories`, () => {
  for (let seed = 1; seed <= SEEDS; seed++)
    expect(runSeed(seed).failure, `again: make sim KIND=laws SEED=${seed}`).toBeUndefined();
});

it.each([
  [374_782, 'a write-back of a field that a put has won'],
  [410_003_715, 'a write-back at a store that lacks the put'],
  [461_025_203, 'a store that loses a field, and one inside it'],
  [880_019_946, 'the same where the last writer wins'],
  [427_710_026, 'a second delete of a counter whose lifetime came after the first'],
  [1_000_096_130, 'the same in three regions'],
  [2_000_057_407, 'a put at a store that knows neither the value nor the changes before it'],
  [2_000_040_693, 'a loser that an unseen removal has made the winner'],
  [3_000_119_026, 'a write-back of what a concurrent removal saw lose'],
  [5_000_189_351, 'the same with a merge, where the last writer wins'],
  [5_000_100_039, 'a second write-back of an object that has had many counters'],
  [5_000_144_016, 'a change that shows only in a value which its client has not chosen'],
  [7_000_209_839, 'a write-back of a hash whose put and change have the old format'],
  [386_493_004, 'a put after one of the old format, which has replaced changes'],
  [469_887_743, 'an expired count, and a write-back of the next life at a store that lacks both'],
  [422_773_380, 'a write with the context of one value, at a store that lacks it'],
  [320_252_346, 'a delete of an increment that only a write-back has brought to its store'],
  [10_000_263_479, 'a write-back of a loser, after a removal that has not seen the winning put'],
  [11_000_143_232, 'an increment at a store that lacks the value which is written back there'],
  [50_505_612, 'an increment in a write-back, which loses to an object that was made anew'],
  [167_663_605, 'a write of the old format, which writes out all versions of three values'],
  [300_646_759, 'a merge beside a put that loses to a delete'],
  [393_464_044, 'a loser in the ledger, which ends when a merge has said'],
  [489_568_796, 'two keys of the old format that share the lifetime of one'],
  [308_030_775, 'the same with counters of a rate limiter'],
  [463_819_896, 'a write-back at a store that lacks the one before it, which has marked the same count'],
  [264_638_885, 'a delete of a put that hides a change which its store got later'],
  [236_994_704, 'the same with a count'],
  [18_326_698, 'a second write-back, after a first one at a store that lacked what had won'],
])('keeps them in the rare history %i, with %s', (number) => {
  expect(lawsBrokenBy(historyOf(number))).toEqual([]);
});

it('does not blame the new format for writing back a field that the old one has brought back', () => {
  const usual = {
    to: 2,
    client: 0,
    field: 'a',
    ttlMs: undefined,
    waitMs: 0,
    isUsual: true,
    asksRefusal: false,
    rank: 0,
  };
  const step = (action: string, at: number, field = 'a') => ({ ...usual, action, at, field });
  const steps = [
    ...[step('put', 0, 'b'), step('heal', 0), step('merge', 0), step('merge', 2), step('send', 0)],
    ...[step('read', 2), step('save', 0), step('remove', 0), step('heal', 0)],
    ...[0, 1, 2].map((at) => step('upgrade', at)),
    step('update', 0, 'b'),
  ].map((one, at): Step => ({ ...one, value: `text${at}` }));
  const history: History = {
    name: 'versions',
    workload: WORKLOADS.versions,
    setting: 'old-record',
    isLww: false,
    aheadMs: [0, 0, 0],
    steps,
  };
  expect([...new HistoryRun(history).broken.keys()]).toEqual(['alone']);
  expect(lawsBrokenBy(history)).toEqual([]);
  expect(new HistoryRun({ ...history, setting: 'plain' }).broken.size).toBe(0);
});
