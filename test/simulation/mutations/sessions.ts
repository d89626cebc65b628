import { type Mutation, scenario } from './mutation.ts';

const NODE = 'packages/server/src/node';
const COMPARISONS = `${NODE}/repair/retirement-comparisons.ts`;
const LOST_STORES = `${NODE}/repair/claims-of-lost-stores.ts`;

/** Bugs in how sessions go on when a store that they depend on is idle or away. */
export const SESSION_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'stop-without-last-claims': {
    rule: 'a stopping node tells every follower how far its writes go',
    edits: [{ file: `${NODE}/wiring/background-tasks.ts`, find: 'sender.sendClaims(last) && ', replacement: '' }],
    foundBy: scenario('sessions', 'gracefulStopBlocksNoSession'),
  },
  'watch-ignores-session': {
    rule: 'a watch at the level session starts with the writes of its session',
    edits: [{ file: `${NODE}/watch/watches.ts`, find: "options.level === 'session'", replacement: 'false' }],
    foundBy: scenario('sessions', 'watchStartsWithWritesOfSession'),
  },
  'claims-wait-for-heartbeat': {
    rule: 'a store that serves sessions tells its whole region about each write at once',
    edits: [{ file: `${NODE}/eventual/awaited-claims.ts`, find: 'this.#streams.sendToRegionNow();', replacement: ';' }],
    foundBy: scenario('sessions-in-regions', 'sessionWaitsForNoIdleNeighbour'),
  },
  'prompt-claims-without-sessions': {
    rule: 'a store that serves no session sends no extra batches',
    edits: [{ file: `${NODE}/store/freshness/applied-sequences.ts`, find: ' < IN_USE_MS', replacement: ' > 0' }],
    foundBy: scenario('sessions-in-regions', 'storesWithoutSessionsSendNoExtraMessages'),
  },
  'last-writes-of-silent-store-are-not-copied': {
    rule: 'stores that serve sessions copy the last writes of a silent store from each other',
    edits: [{ file: LOST_STORES, find: ' || blocksSessions(id)', replacement: '' }],
    foundBy: scenario('sessions-in-regions', 'sessionIsQuickAgainAfterCrash'),
  },
  'comparison-with-any-store-covers-session': {
    rule: 'only a comparison with a replica of the key brings its missing writes',
    edits: [
      { file: LOST_STORES, find: 'catalog.holders(key).some(', replacement: '[...this.#compared.values()].some(' },
    ],
    foundBy: scenario('sessions-in-regions', 'sessionNeedsComparisonWithReplicaOfKey'),
  },
  'retirement-releases-sessions-at-once': {
    rule: 'sessions give up the writes of a retired store only after comparisons with the surviving replicas',
    edits: [
      {
        file: COMPARISONS,
        find: '!this.#storesNotComparedSince(retired.since).some(isRelevantStore)',
        replacement: 'true',
      },
    ],
    foundBy: scenario('sessions', 'retirementKeepsWriteOfOneSurvivor'),
  },
  'retirement-waits-for-unrelated-store': {
    rule: 'after a retirement, a key waits only for comparisons with its own replicas',
    edits: [{ file: COMPARISONS, find: '.some(isRelevantStore)', replacement: '.length' }],
    foundBy: scenario('sessions', 'retirementReleasesSessionsForGood'),
  },
  'new-id-of-retired-store-counts-as-lost': {
    rule: 'sessions wait for the writes that a retired store makes after its return',
    edits: [
      {
        file: COMPARISONS,
        find: '({ ids }) => ids.includes(id)',
        replacement: '({ store }) => store === storeNameOf(id)',
      },
    ],
    foundBy: scenario('sessions', 'returnedStoreIsWaitedFor'),
  },
  'lost-disk-waits-for-retired-store': {
    rule: 'a retired store need not confirm that a disk is lost',
    edits: [
      {
        file: `${NODE}/wiring/context.ts`,
        find: 'above.pendingComparisons().every(isRetired)',
        replacement: 'above.pendingComparisons().length === 0',
      },
    ],
    foundBy: scenario('sessions', 'lostDiskBesideRetiredStore'),
  },
  'blocked-session-times-out-at-caller': {
    rule: 'a forwarded request of a blocked session gets the cause before its timeout',
    edits: [
      {
        file: `${NODE}/store/freshness/blocked-sessions.ts`,
        find: 'if (absentWriters(context, session).length === 0) return deadline;',
        replacement: 'if (session) return deadline;',
      },
    ],
    foundBy: scenario('sessions', 'crashBlocksSessionAndNamesStore'),
  },
};
