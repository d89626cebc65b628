import { type Mutation, scenario, seeds } from './mutation.ts';

/** Bugs that keep the stores of a region from acting as one. */
export const REGION_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'each-replica-decides': {
    rule: 'one replica of a key decides in each region',
    edits: [
      {
        file: 'packages/server/src/node/eventual/deciders.ts',
        find: 'const here = ranked.indexOf(undefined);',
        replacement: 'const here = ranked.includes(undefined) ? 0 : -1;',
      },
    ],
    foundBy: seeds('eventual-steps+two-stores+calm+plain'),
  },
  'decider-asks-nobody': {
    rule: 'a decider that may lag asks its neighbours first',
    edits: [
      {
        file: 'packages/server/src/node/eventual/neighbours.ts',
        find: 'if (others.length === 0) return false;',
        replacement: 'if (others.length >= 0) return false;',
      },
    ],
    foundBy: scenario('region', 'aDeciderThatComesBackKnowsTheLocks'),
  },
  'no-handover': {
    rule: 'while two stores decide, each announces its updates to the other',
    edits: [
      {
        file: 'packages/server/src/node/eventual/handover.ts',
        find: 'while (keys.some((key) => mayLagNeighbours(this.#context, key))) {',
        replacement: 'while (keys.length === 0) {',
      },
    ],
    foundBy: scenario('region', 'aRestartLosesNoUpdate'),
  },
  'no-handover-in-a-move': {
    rule: 'the old and the new replica of a moving key announce their updates to each other',
    edits: [
      {
        file: 'packages/server/src/node/eventual/deciders.ts',
        find: 'return catalog.holders(key).filter(',
        replacement: 'return catalog.replicas(key).filter(',
      },
    ],
    foundBy: scenario('region', 'aMoveLosesNoUpdate'),
  },
  'writes-ignore-turns': {
    rule: 'writes wait for an update that has its turn',
    edits: [
      {
        file: 'packages/server/src/node/eventual/key-turns.ts',
        find: 'if (this.#turns.size === 0) return store();',
        replacement: 'if (turn === undefined) return store();',
      },
    ],
    foundBy: scenario('region', 'everyNodeGetsItsTurn'),
  },
  'nobody-stands-in': {
    rule: 'a distant replica confirms a write if the region has no majority',
    edits: [
      {
        file: 'packages/server/src/node/eventual/replicate-write.ts',
        find: 'isEverywhere ? undefined : withStandIns(context, key, quorum)',
        replacement: 'undefined as Confirmers | undefined',
      },
    ],
    foundBy: scenario('region', 'aZoneIsLost'),
  },
};
