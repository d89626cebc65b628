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
        find: 'if (sources.length === 0) throw noPartitionReplicaReached(list);',
        replacement: 'if (sources.length === 0 && lists.length === 1) throw noPartitionReplicaReached(list);',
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
  'watermark-without-third-replica': {
    rule: 'the watermark for another store waits for all replicas of the keys that both hold',
    edits: [
      { file: `${NODE}/watch/watermarks.ts`, find: 'oldestFor(writersWith(name))', replacement: 'oldestFor([name])' },
    ],
    foundBy: scenario('watch-absent-stores', 'watcherGetsLastWriteOfAbsentStore'),
  },
  'absent-replica-is-unrelated': {
    rule: 'only stores that hold none of the watched keys are left out',
    edits: [{ file: `${NODE}/watch/views.ts`, find: '!names.includes(store)', replacement: 'store' }],
    foundBy: scenario('watch-absent-stores', 'watcherGetsLastWriteOfAbsentStore'),
  },
  'feed-shares-narrow-watermark': {
    rule: 'a watermark that has left out some stores is not passed on to watchers of other keys',
    edits: [{ file: `${NODE}/watch/feed.ts`, find: 'view.unrelated\n      ?', replacement: 'false ?' }],
    foundBy: scenario('watch-absent-stores', 'watcherJoinsFeedOfOtherKeys'),
  },
  'lost-replica-goes-unnoticed': {
    rule: 'a watcher of one partition is reset if one of its replicas loses its disk',
    edits: [
      {
        file: 'packages/core/src/replication/watch/checkpoint.ts',
        find: 'replicas?.includes(storeNameOf(id)) ?? true',
        replacement: '!replicas',
      },
    ],
    foundBy: scenario('watch-absent-stores', 'lostDiskResetsOnlyItsWatchers'),
  },
  'watch-skips-unreachable-partition': {
    rule: 'a watch is rejected if one of its partitions has no live replica',
    edits: [
      {
        file: `${NODE}/watch/views.ts`,
        find: 'sourceByPartition.every((id) => id !== undefined)\n      ? this.#viewOf(namespace, ids, sourceByPartition)\n      : undefined',
        replacement: 'this.#viewOf(namespace, ids, sourceByPartition.filter(Boolean))',
      },
    ],
    foundBy: scenario('watch-absent-stores', 'watchesOfTagsWithStoreDownInEachRegion'),
  },
  'watcher-moves-to-starting-store': {
    rule: 'a store that is back becomes a source only once it gives pages',
    edits: [
      { file: `${NODE}/watch/views.ts`, find: 'isReturning && before', replacement: 'false && before' },
      { file: `${NODE}/watch/moves.ts`, find: 'if (!detours) return', replacement: 'return' },
    ],
    foundBy: scenario('watch-absent-stores', 'watcherOutlastsOutageOfSource'),
  },
  'watcher-moves-back-without-probe': {
    rule: 'a watcher moves back only to stores that have a watermark',
    edits: [{ file: `${NODE}/watch/moves.ts`, find: 'id === source || page.watermark.has(id)', replacement: 'id' }],
    foundBy: scenario('watch-restarts', 'watcherMovesBackOnceThatIsSafe'),
  },
  'forced-move-to-restarted-store': {
    rule: 'a forced move prefers stores that have a watermark',
    edits: [{ file: `${NODE}/watch/moves.ts`, find: 'isSafe(nearest) ? nearest :', replacement: 'nearest ??' }],
    foundBy: scenario('watch-restarts', 'strongWatchersOutlastRollingRestart'),
  },
};
