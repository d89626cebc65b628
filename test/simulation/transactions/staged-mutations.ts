import type { Mutation } from '../mutation.ts';

const NODE = 'packages/server/src/node';
const ERRANDS = `${NODE}/registers/intents/errands.ts`;
const HOLDS = `${NODE}/store/backup-holds.ts`;
const CUTS = `${NODE}/backup/cuts.ts`;

/** `scene` is a place in `STAGED_SCENES`, from 1. */
function staged(
  rule: string,
  scene: number,
  ...edits: readonly (readonly [file: string, find: string, replacement: string])[]
): Mutation {
  return {
    rule,
    edits: edits.map(([file, find, replacement]) => ({ file, find, replacement })),
    module: 'test/simulation/transactions/staged-scenes.ts',
    firstSeed: scene,
    seedsMax: scene,
    knownSeed: scene,
  };
}

/** Bugs in transactions that only a staged scene shows. The numbers are those of the rules in docs/internals/transactions.md. */
export const STAGED_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'intent-sent-again': staged('1: each intent is sent once', 1, [
    ERRANDS,
    'if (!outcome || ',
    `if (!outcome && value.traces?.intent) {
      const again = await this.reserve({ ...call, key }, 0);
      const now = again.reservation.proposal?.value;
      if (now?.version === value.version && !now.traces?.intent) return this.propose(again, value, call);
    }
    if (!outcome || `,
  ]),
  'fence-only-promises': staged('4: a fence is accepted, and not only promised', 9, [
    ERRANDS,
    "replicas.attempt(aboveRound), 'fence')",
    "replicas.attempt(aboveRound), 'tidy')",
  ]),
  'note-dropped-early': staged('5: a note stays until no key has the intent', 10, [
    'packages/core/src/coordination/transactions/traces.ts',
    "fateOf(id) !== 'resolved'",
    "fateOf(id) !== 'resolved' && id === intent?.attempt.id",
  ]),
  'stale-cache-says-resolved': staged('5: a cached value does not prove that a key has no intent', 2, [
    ERRANDS,
    'if (cached && value && value !== stored',
    'if (cached && value === stored) return value;\n if (cached && value && value !== stored',
  ]),
  'first-collect-unchosen': staged('7: the first collect takes only chosen values', 3, [
    `${NODE}/registers/intents/traced-reads.ts`,
    'state.committed?.value',
    'state.accepted?.value',
  ]),
  'floor-ignored': staged('7: a key without a row counts only if nothing was removed meanwhile', 4, [
    `${NODE}/transactions/snapshots.ts`,
    'hasRemovedNothing(peeks[at], later[at])',
    '!earlier[at]',
  ]),
  'removal-ignores-traces': staged(
    '10: no row with a trace is removed',
    5,
    ['packages/core/src/coordination/paxos/removal.ts', ' && !hasTraces(accepted.value)', ''],
    ['packages/core/src/wire/register-codec.ts', 'deadFromMs === 0 && hasTraces(', 'false && hasTraces('],
  ),
  'restore-ignores-intents': staged('11: a restore applies an intent if all its keys have a trace', 6, [
    'packages/server/src/backup/merged-rows.ts',
    'value: resolved(accepted.value)',
    'value: accepted.value',
  ]),
  'no-hold': staged('11: a held store accepts no value with a note', 7, [
    HOLDS,
    'if (!accepted?.value?.traces?.notes.length) return false;',
    'if (record) return false;',
  ]),
  'release-after-own-copy': staged(
    '11: no store is released until all are copied',
    7,
    [CUTS, 'part.read.resolve(true);', 'await release(this.#context.store, part.id);\n part.read.resolve(true);'],
    [CUTS, 'const hasLasted = await release(this.#context.store, id);', 'const hasLasted = true;'],
  ),
  'removal-during-hold': staged('11: a held store removes no register', 8, [
    HOLDS,
    'if (!record) return before !== undefined && isRegisterBytes(before);',
    'if (!record) return false;',
  ]),
};
