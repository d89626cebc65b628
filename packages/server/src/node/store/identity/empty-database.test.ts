import { expect, it } from 'vitest';
import { stub } from '../context.testing.ts';
import { rejectEmptyDatabase } from './empty-database.ts';

const ELSEWHERE = { reachesStore: true, storeId: 'us.other' };
const USUAL = {
  nodes: ['us-2'],
  report: ELSEWHERE as typeof ELSEWHERE | undefined,
  id: 'us.a',
  sequence: 0,
  isNeverBootstrapped: true,
  isStopping: false,
};
type Situation = Partial<typeof USUAL>;

it.each<[string, Situation, Situation, string]>([
  ['another node uses another database', {}, {}, 'OTHER_STORE after 6000 ms'],
  ['the other node uses the same database', { report: { ...ELSEWHERE, storeId: 'us.a' } }, {}, 'starts after 0 ms'],
  ['the other node has lost its database', { report: { ...ELSEWHERE, reachesStore: false } }, {}, 'starts after 0 ms'],
  ['the other node does not connect', { report: undefined }, {}, 'starts after 2000 ms'],
  ['the store has no other node', { nodes: [] }, {}, 'starts without listening'],
  ['the database has writes', { sequence: 1 }, {}, 'starts without listening'],
  ['the database has been bootstrapped', { isNeverBootstrapped: false }, {}, 'starts without listening'],
  ['the database gets writes meanwhile', {}, { sequence: 1 }, 'starts after 50 ms'],
  ['the node is stopped meanwhile', {}, { isStopping: true }, 'starts after 50 ms'],
])('the check for an empty database, if %s', async (_name, situation, meanwhile, expected) => {
  const given = { ...USUAL, ...situation };
  let [waitedMs, isListening] = [0, false];
  const timer = (ms: number, then: () => void) => {
    waitedMs += ms;
    if (waitedMs > 60_000) throw new Error('the check does not end');
    Object.assign(given, meanwhile);
    then();
    return () => {};
  };
  const peers = { nodesSharingOwnStore: () => given.nodes.map((node) => ({ node })) };
  const outcome = await rejectEmptyDatabase(
    stub({ bootstrap: given, clock: { timer }, lifecycle: given, peers, store: given }),
    stub({
      earlyReports: { get: () => given.report, has: () => given.report !== undefined },
      listen: async () => {
        isListening = true;
      },
    }),
  ).then(
    () => 'starts',
    (error: { problem: string }) => error.problem,
  );
  expect(`${outcome} ${isListening ? `after ${waitedMs} ms` : 'without listening'}`).toBe(expected);
});
