// @module-tag release/models

import { afterAll, describe, expect, it } from 'vitest';
import { MutatedProcess } from '../../../../../test/simulation/mutations/mutated-process.ts';
import type { Rule } from './model-acceptor.testing.ts';
import { type RunOptions, runRegister, seedWithFault } from './register-run.testing.ts';
// The same properties, with ten times as many cases.
import './register-model.property.test.ts';

const ALL = { wipes: true, restarts: true, expiry: true };
const WRONG_REPLY = /not linearizable/;
const FIVE_WIPED = { acceptors: 5, wipes: true };
const FAR = { removal: true, far: true, wipes: true };
const WRONG = /not linearizable|two values chosen|gave way/;

/** The seed that has found a fault must have none while all rules hold. */
function expectPasses(seed: number | undefined, options: RunOptions): void {
  expect(seed).toBeDefined();
  expect(runRegister(seed!, options).faults).toEqual([]);
}

describe('each rule of those who use the core is needed: without it', () => {
  /** What goes wrong, the rule, the seeds within which it must show (of 4,000 it did in so many), options, the fault. */
  const rules: readonly (readonly [string, Rule, number, RunOptions, RegExp])[] = [
    ['a ballot kept after a doubtful accept gets a second value', 'cache-dropped-in-doubt', 300, {}, WRONG_REPLY], // 109
    ['a promise forgotten at a restart lets an older ballot in', 'promise-kept', 300, { restarts: true }, WRONG_REPLY], // 49
    ['a ballot is used again after a restart', 'ballots-fresh', 1100, { restarts: true }, /two values of/], // 4
    ['what a lost store had promised counts', 'members-checked', 1500, { wipes: true }, WRONG_REPLY], // 12
    ['it counts in a quorum that no store asked to accept rejects', 'members-checked-early', 4000, FIVE_WIPED, WRONG], // 1
    ['a new store lacks what the lost one had accepted', 'recovered-whole', 300, { wipes: true }, WRONG_REPLY], // 9
    ['a new store knows what one other knew', 'recovered-from-enough', 50, { wipes: true }, WRONG_REPLY], // 329
    ['what was taken over counts as accepted, in spite of promises', 'hearsay-told-apart', 4000, FIVE_WIPED, WRONG], // 1
    ['a tombstone is removed that only a majority has', 'removed-by-all', 300, { removal: true }, WRONG], // 42
    ['promises for a removed register are forgotten', 'floor-kept', 300, { removal: true }, WRONG], // 36
    ['an old proposal reaches a store that had nothing to remove', 'floor-raised-first', 10_000, FAR, WRONG],
    ['an old row comes back after the removal', 'floor-for-rows', 4000, { removal: true, far: true }, WRONG], // 6
    ['a new store does not know what was removed', 'floor-taken-over', 2000, { ...ALL, removal: true }, WRONG], // 4
    ['a change is applied again after the removal', 'requests-remembered', 300, { removal: true }, WRONG], // 146
  ];
  it.each(rules)('%s', (_name, without, seeds, options, fault) => {
    expectPasses(seedWithFault(seeds, fault, { ...options, without }), options);
  });
});

describe('each rule inside the core is needed: without it', () => {
  const mutated = new MutatedProcess();
  afterAll(() => mutated.stop());
  const module = 'packages/core/src/consensus/paxos/register-run.testing.ts';
  const mutations: readonly (readonly [string, string, number])[] = [
    ['one store makes a majority', 'store-counted-twice', 300], // 38
    ['what is accepted and not chosen is returned', 'unchosen-returned', 300], // 43
    ['a condition fails on a value that is never chosen', 'failed-condition-unsettled', 600], // 75
    ['a key is absent because one store lacks it', 'absence-unsettled', 300], // 38
    ['a retry applies its change again', 'retry-applied-again', 50], // 2,152
  ];
  it.each(mutations)('%s', async (_name, mutation, seeds) => {
    const args = [seeds, WRONG_REPLY, {}];
    expectPasses(await mutated.call({ mutation, module, name: 'seedWithFault', args }), {});
  });
});
