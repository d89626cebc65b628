import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import { CLUSTER_ID_METADATA } from '../../ports/store.ts';
import { KnownState } from './known-state.ts';
import { EMPTY_DATABASE_MESSAGE, type StateReadResult } from './shared-database.ts';

function state(id: string, sequence: number, cluster?: string, formerIds: readonly string[] = []): StateReadResult {
  const notes = new Map(cluster ? [[CLUSTER_ID_METADATA, cluster]] : []);
  const positions = new Map(formerIds.map((former) => [former, {}])) as unknown as StateReadResult['positions'];
  return { ...stub<StateReadResult>({ id, sequence, version: 1, hasKnownTransaction: true }), notes, positions };
}

it.each([
  ['of another cluster', state('us.a', 9, 'ours'), state('us.b', 9, 'theirs'), 'the id theirs, not ours'],
  ['that is empty', state('us.a', 9), state('us.b', 0), EMPTY_DATABASE_MESSAGE],
])('rejects a store %s', (_what, known, found, reason) => {
  const knownState = new KnownState({ state: known, onNewId() {}, onLostCommits() {}, callSafely() {} });
  expect(() => knownState.adoptOrDetectLoss(found, 0)).toThrow(reason);
});

it.each([
  ['with a new id in the same cluster', state('us.a', 9, 'ours'), state('us.b', 9, 'ours')],
  ['that names no cluster', state('us.a', 9, 'ours'), state('us.b', 9)],
  ['that names a cluster first', state('us.a', 9), state('us.b', 9, 'ours')],
  ['that has lost all writes, but not its id', state('us.a', 9), state('us.a', 0)],
  ['that has no write since it got a new id', state('us.a', 9), state('us.b', 0, undefined, ['us.a'])],
  ['that is back at a former id', state('us.b', 9, undefined, ['us.a']), state('us.a', 0)],
  ['that is as empty as the known one', state('us.a', 0), state('us.b', 0)],
])('does not reject a store %s', (_what, known, found) => {
  const knownState = new KnownState({ state: known, onNewId() {}, onLostCommits() {}, callSafely() {} });
  expect(() => knownState.adoptOrDetectLoss(found, 0)).not.toThrow();
});
