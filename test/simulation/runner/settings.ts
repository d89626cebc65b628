import { DEFAULT_MEMO_LIMITS, type MemoLimits } from '@meridian/core/base/memo-limits';
import type { Layout } from '@meridian/core/cluster/placement/layout';
import type { LocalReads } from '@meridian/core/cluster/placement/namespace';
import type { CacheLimits } from '@meridian/server/node/runtime/limits';
import { layoutOf, type RegionPlan, withZones } from '../cluster/layouts.ts';
import { LocalReadCounts } from '../cluster/local-reads.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { PartSpec, Run } from './parts.ts';

/** How the cluster of a run differs from three regions with one node each. */
export const SETTINGS: Readonly<Record<string, PartSpec>> = {
  'two-stores': { about: 'a region has two stores, so requests also reach nodes that lack their key', share: 0.35 },
  'many-stores': { about: 'a second region has two stores too', share: 0.1, needs: ['two-stores'] },
  'three-zones': {
    about: 'a region has four stores in three zones',
    share: 0.1,
    needs: ['two-stores'],
  },
  'shared-store': { about: 'the nodes of a region share a database', share: 0.25 },
  'five-regions': { about: 'there are five regions', share: 0.12 },
  'lease-reads': { about: 'all regions, two, or the home of each key read strong namespaces by lease', share: 0.3 },
  'frequent-repair': { about: 'stores are compared all the time, which can also hide a loss', share: 0.1 },
  'wide-windows': { about: 'streams send 16 rows at once instead of 4', share: 0.2 },
  'small-is-large': { about: 'small calls take the bulk lane, and small rows travel as deltas', share: 0.3 },
  'slow-bulk': { about: 'the bulk lane takes longer, so urgent messages overtake it', share: 0.15 },
  'skewed-clocks': { about: 'the clocks differ by up to a second, which counts as right', share: 0.8 },
  'old-defaults': {
    about: 'namespaces have one replica per region by default, and `default` has no hash tags',
    share: 0.15,
    round: 2,
  },
  'two-regions': {
    about: 'there are two regions, and with two-stores each has two stores',
    share: 0.2,
    round: 2,
    excludes: ['five-regions'],
  },
  'one-region': {
    about: 'there is one region of three stores, or of four with two-stores',
    share: 0.25,
    round: 2,
    excludes: ['old-defaults', 'two-regions', 'five-regions', 'many-stores', 'shared-store'],
  },
  'small-pages': {
    about: 'the pages of listings, copies, repair and removal end after a few rows',
    share: 0.3,
    round: 2,
  },
  'small-caches': { about: 'the caches of a node hold only a few entries', share: 0.25, round: 2 },
  'small-memos': {
    about: 'the core remembers even the smallest objects, collections and attempts, but only a few',
    share: 0.4,
    round: 2,
  },
  'home-reads': {
    about: 'strong namespaces begin with `localReads: home`',
    share: 0.08,
    round: 4,
    needs: ['lease-reads'],
  },
  'large-cluster': {
    about: 'there are three regions of nine stores',
    share: 0,
    needs: ['two-stores'],
    excludes: ['five-regions', 'two-regions', 'one-region', 'many-stores', 'three-zones', 'shared-store'],
  },
};

/** Often, so that records are removed while there are faults. */
const REMOVE_EVERY_MS = 250;
const COMPARE_EVERY_MS = 5_000;
export const WIDE_WINDOWS = { batchRowsMax: 16, batchBytesMax: 8_000, windowBytes: 32_000, windowBytesMax: 32_000 };
const SMALL_CACHES: CacheLimits = {
  ballotsMax: 2,
  statusesMax: 4,
  confirmedKeysMax: 4,
  streamBaseBytesMax: 4_000,
  sessionsMax: 2,
  signedReadsMax: 2,
};
const SMALL_MEMOS: MemoLimits = {
  objectsFromBytes: 0,
  collectionsFromBytes: 0,
  attemptsFromKeys: 1,
  memoryShare: 1 / 1024,
};

export function memoLimitsWith(has: Run['has']): MemoLimits {
  return has('small-memos') ? SMALL_MEMOS : DEFAULT_MEMO_LIMITS;
}

/** What the strong namespaces have at first. */
export function localReadsWith(has: Run['has'], { regions }: Layout, random: SeededRandom): LocalReads | undefined {
  if (!has('lease-reads')) return undefined;
  if (has('home-reads')) return 'home';
  return random.pick(['all', has('upgrade') ? 'all' : 'home', regions.slice(0, 2).map(({ name }) => name)] as const);
}

export function layoutWith(has: Run['has']): Layout {
  const layout = layoutOf(regionsWith(has));
  return has('three-zones') ? withZones(layout, 'us-east', ['a', 'a', 'b', 'c']) : layout;
}

function regionsWith(has: Run['has']): readonly RegionPlan[] {
  if (has('large-cluster')) return ['us-east', 'eu-central', 'ap-northeast'].map((name) => [name, 9]);
  if (has('one-region')) return [['us-east', has('two-stores') ? 4 : 3]];
  const sharing = has('cache-faults') ? 3 : 2;
  const further: readonly RegionPlan[] = [
    ['sa-east', 1],
    ['af-south', 1],
  ];
  const regions: readonly RegionPlan[] = [
    ['us-east', has('three-zones') ? 4 : has('two-stores') ? 2 : 1],
    has('shared-store')
      ? ['eu-central', sharing, 'shared']
      : ['eu-central', has('two-regions') && has('two-stores') ? 2 : 1],
    ['ap-northeast', has('many-stores') ? 2 : 1],
    ...(has('five-regions') ? further : []),
  ];
  return has('two-regions') ? regions.slice(0, 2) : regions;
}

export function configure(cluster: SimulatedCluster, has: Run['has'], random: SeededRandom): void {
  cluster.removeEveryMs = REMOVE_EVERY_MS;
  // Where replicas miss writes of registers, the others must want to remove tombstones before those writes come.
  const keptMs = has('missed-registers') ? 250 : random.pick([100, 1_000, 1_000]);
  // A promise must outlast a round trip to a majority, as it does by far in production. Further regions make that longer.
  cluster.tombstonesKeptMs = has('layout-changes') || has('five-regions') ? Math.max(500, keptMs) : keptMs;
  if (has('frequent-repair')) cluster.compareEveryMs = COMPARE_EVERY_MS;
  if (has('wide-windows')) cluster.streamLimits = WIDE_WINDOWS;
  if (has('large-values')) cluster.streamLimits = { ...WIDE_WINDOWS, windowBytesMax: 4_000_000 };
  if (has('small-is-large')) cluster.linkLimits = { urgentBytesMax: 150, deltaBytesMin: 32 };
  if (has('slow-bulk')) cluster.network.bulkDelayMs = random.pick([20, 60, 120]);
  if (has('skewed-clocks'))
    for (const member of cluster.members) member.clockOffsetMs = Math.round(random.between(-450, 450));
  cluster.keepsOldDefaults = has('old-defaults');
  if (has('small-pages')) cluster.pageBytesMax = random.pick([200, 600, 2_000]);
  if (has('small-caches')) cluster.cacheLimits = SMALL_CACHES;
  if (has('lease-reads'))
    cluster.localReads = new LocalReadCounts(() => cluster.members.flatMap(({ process }) => process?.node ?? []));
}
