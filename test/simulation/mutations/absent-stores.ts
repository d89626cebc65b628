import { type Mutation, scenario } from './mutation.ts';

const NODE = 'packages/server/src/node';

export const ABSENT_STORE_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'fresh-without-absent-replica': {
    rule: 'the staleness of a key counts all its replicas, also those that are down',
    edits: [
      {
        file: `${NODE}/store/freshness/staleness.ts`,
        find: 'catalog.replicas(key).map(({ store }) => store)',
        replacement:
          'catalog.replicas(key).map(({ store }) => store).filter((store) => context.peers.isStoreLive(store))',
      },
    ],
    foundBy: scenario('absent-stores', 'boundedReadsBesideAbsentStore'),
  },
  'range-goes-by-its-first-key': {
    rule: 'a range is in one partition only if it ends within the hash tag of its first key',
    edits: [
      {
        file: 'packages/core/src/cluster/placement/partition.ts',
        find: 'end === undefined ||',
        replacement: 'true ||',
      },
    ],
    foundBy: scenario('absent-stores', 'boundedReadsBesideAbsentStore'),
  },
  'listing-skips-unreachable-partition': {
    rule: 'a listing fails if one of its partitions has no live replica',
    edits: [
      {
        file: `${NODE}/kv/listing/listed-stores.ts`,
        find: 'if (sources.length === 0) throw noSourceReached(list);',
        replacement: 'if (sources.length === 0 && lists.length === 1) throw noSourceReached(list);',
      },
    ],
    foundBy: scenario('absent-stores', 'listingsOfTagsWithStoreDownInEachRegion'),
  },
  'session-listing-ignores-replicas': {
    rule: "a session's listing waits for the writes of all replicas of its keys",
    edits: [
      { file: `${NODE}/kv/listing/local-pages.ts`, find: 'writers.has(name)', replacement: 'name === self.store' },
    ],
    foundBy: scenario('absent-stores', 'sessionListingWaitsOnlyForItsKeys'),
  },
  'session-read-follows-pings': {
    rule: 'a session read asks the replicas of its region first',
    edits: [{ file: `${NODE}/eventual/session-attempts.ts`, find: 'live.slice(0, firstFar)', replacement: '[]' }],
    foundBy: scenario('absent-stores', 'sessionReadStaysInItsRegion'),
  },
};
