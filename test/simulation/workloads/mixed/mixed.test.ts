// @module-tag ci

import { PERMISSIONS } from '@meridian/server/node/access/guarded-service';
import { COMMAND_GROUPS } from '@meridian/server/redis/commands/table';
import { describe, expect, it } from 'vitest';
import { replayCommand } from '../../kinds.ts';
import { runSeed } from '../../runner/run.ts';

const KIND = 'mixed+usual-faults+long-splits';
/** Only about one seed in eight restores a value from a ledger. The last one draws a command that the others miss. */
const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8, 12, 14, 15];

/** Why this run does not make a call of the service, or any call of one of its parts. */
const CALLS_LEFT_OUT: Readonly<Record<string, string>> = {
  access: 'Tokens and roles are no keys. `http/denial.test.ts` tries every call with narrow rights.',
  status: 'It only reports.',
  inspection: 'It only reports. The end of every run and `scenarios/inspections.ts` judge it.',
  slowRequests: 'It only reports.',
  namespaces: 'It changes no key. The run creates its namespaces with it, and `namespace-moves.ts` changes them.',
  drops: 'It hides whole namespaces, whatever their keys hold. `drops.ts` does that.',
  demand: 'It only reports.',
  layout: 'It moves whole records. `layout-changes.ts` and `retirement.ts` do that in some seeds of this run.',
  erasure: 'It changes no live key, and drops ledger entries that this run expects. `scenarios/erasure.ts` judges it.',
  storeComparison: 'It merges whole records. Nodes do the same by themselves after a lost disk.',
  refills: 'It copies whole records. `lost-rows.ts` refills stores beside this workload.',
  'keyValues.resultsOf': 'It changes nothing, and needs a write id. The workload `client` judges it.',
  upgrade: 'It changes no key. `upgrades.ts` finishes upgrades beside the other workloads.',
  watches:
    'It changes no key. The watchers of `../watch` follow the keys of this run, and its own seeds have reads that wait.',
  channels: 'Messages are not stored. `../../channels.test.ts` sends them under splits and crashes.',
  'listing.reportDeletion': 'It only writes to the audit log.',
  'backupRestore.prepare': 'It only creates an empty namespace.',
};

/** The same for a Redis command, or for a group of the table. */
const COMMANDS_LEFT_OUT: Readonly<Record<string, string>> = {
  connection: 'These commands touch no key.',
  channels: 'These commands touch no key.',
  server: 'These commands touch no key.',
  function: 'It touches no key.',
  discard: 'It touches no key.',
  unwatch: 'It touches no key.',
};

/** Every call that has an access rule, which no call compiles without. */
function callsOfService(): readonly (readonly [part: string, call: string])[] {
  return Object.entries(PERMISSIONS).flatMap(([part, calls]) =>
    Object.keys(calls).map((call) => [part, `${part}.${call}`] as const),
  );
}

function commandsOfRedis(): readonly (readonly [group: string, command: string])[] {
  return Object.entries(COMMAND_GROUPS).flatMap(([group, commands]) =>
    Object.keys(commands).map((name) => [group, name] as const),
  );
}

describe('a simulated cluster in which every operation meets all others', () => {
  const runs = new Map<number, ReturnType<typeof runSeed>>();
  const runOf = (seed: number) => {
    const run = runs.get(seed) ?? runSeed(seed, KIND.split('+'));
    runs.set(seed, run);
    return run;
  };

  it.each(SEEDS)('shows what the oracle says in seed %i', async (seed) => {
    const { failure, counts } = await runOf(seed);
    expect(failure && `${failure.message}\n  again: ${replayCommand(KIND, seed)}`).toBeUndefined();
    expect(counts.acknowledged).toBeGreaterThan(80);
  });

  it('judges most keys to the end', async () => {
    let sum = 0;
    for (const seed of SEEDS) {
      const { keys = 0, keysJudged = 0 } = (await runOf(seed)).counts;
      sum += keysJudged / keys;
    }
    expect(sum / SEEDS.length).toBeGreaterThan(0.7);
  });

  it.each([
    ['call of the service', callsOfService(), CALLS_LEFT_OUT],
    ['Redis command', commandsOfRedis(), COMMANDS_LEFT_OUT],
  ])('makes every %s that has no reason to be left out', async (_what, offered, leftOut) => {
    const made = new Set<string>();
    for (const seed of SEEDS)
      for (const name of Object.keys((await runOf(seed)).counts))
        if (name.startsWith('made ')) made.add(name.slice('made '.length));
    const missing = offered.filter(([group, name]) => !made.has(name) && !(group in leftOut) && !(name in leftOut));
    expect(missing, 'Add these to the operations in test/simulation/workloads/mixed, or give a reason here.').toEqual(
      [],
    );
    const needless = Object.keys(leftOut).filter((name) => made.has(name) || !offered.flat().includes(name));
    expect(needless, 'These need no reason any more.').toEqual([]);
  });
});
