// Estimates the latency of a strong namespace's placement from each region, and suggests a faster placement in three regions.

import { majoritySize } from './by-distance.ts';
import type { Placement } from './layout.ts';

/** With one replica in each of up to three regions, any replica and its nearest neighbour form a majority. */
const FAST_REGION_COUNT = 3;
/** A latency gain below this, averaged over the regions, is not worth moving data for. */
const GAIN_MS_MIN = 5;

export interface Region {
  readonly name: string;
  readonly stores: readonly unknown[];
}

/** The round-trip time between two different regions, or `undefined` if it has not been measured. */
export type RoundTrips = (one: string, other: string) => number | undefined;

/** The network latency of a request to a strong namespace, without failures or contention on its key. */
export interface NetworkLatency {
  /** The latency of a read, or of a write to a key that this region wrote last. */
  readonly readMs: number;
  /** The latency of a write to a new key, or to a key that another region wrote last. */
  readonly firstWriteMs: number;
}

export interface RegionCost {
  readonly region: string;
  /** The latency for clients in this region. `null` if it depends on an unknown round-trip time. */
  readonly wait: NetworkLatency | null;
  /** A lower bound on `wait`: the latency if all unknown round-trip times are 0. */
  readonly waitMin: NetworkLatency;
}

export interface PlacementCost {
  readonly placement: Placement;
  /** How many regions can be lost simultaneously, whichever they are. */
  readonly lossesSurvived: number;
  readonly costs: readonly RegionCost[];
}

/** Whether the replicas span so many regions that fewer could be faster. */
export function spansOverThreeRegions(placement: Placement, regions: readonly Region[]): boolean {
  return replicaCountsOf(placement, regions).size > FAST_REGION_COUNT;
}

/** The latency of a strong namespace without local reads, from each region of the cluster. */
export function estimatePlacementCost(
  placement: Placement,
  regions: readonly Region[],
  rttMs: RoundTrips,
): PlacementCost {
  const replicaCounts = replicaCountsOf(placement, regions);
  const costs = regions.map(({ name }) => costFrom(name, replicaCounts, rttMs));
  return { placement, lossesSurvived: lossesSurvivedBy([...replicaCounts.values()]), costs };
}

/**
 * Suggests the fastest placement in three regions. Only the regions that `placement` has are considered, because data
 * may be barred from the others. The candidates are ranked by:
 * 1. the fewest regions from which the latency is unknown;
 * 2. the lowest `firstWriteMs`, summed over all regions of the cluster;
 * 3. among roughly equal sums, the best latency for the slowest region, so that measurement noise does not decide.
 *
 * Returns `undefined` if too few round-trip times are known, or if `placement` is known to be about as fast.
 */
export function fastestThreeRegionPlacement(
  placement: Placement,
  regions: readonly Region[],
  rttMs: RoundTrips,
): PlacementCost | undefined {
  const currentRank = rankOf(estimatePlacementCost(placement, regions, rttMs));
  const ranked = combinations([...replicaCountsOf(placement, regions).keys()], FAST_REGION_COUNT)
    .filter((names) => combinations(names, 2).every(([one = '', other = '']) => rttMs(one, other) !== undefined))
    .map((names) => estimatePlacementCost(Object.fromEntries(names.map((name) => [name, 1])), regions, rttMs))
    .map((cost) => ({ cost, ...rankOf(cost) }))
    .sort((one, other) => one.unknown - other.unknown || one.totalMs - other.totalMs);
  const [first] = ranked;
  if (!first) return undefined;
  const gainMsMin = GAIN_MS_MIN * regions.length;
  const [best = first] = ranked
    .filter(({ unknown, totalMs }) => unknown === first.unknown && totalMs - first.totalMs < gainMsMin)
    .sort((one, other) => one.worstMs - other.worstMs);
  return currentRank.unknown > 0 || currentRank.totalMs - best.totalMs >= gainMsMin ? best.cost : undefined;
}

/** The number of regions whose first-write latency is unknown, and the sum and maximum of the known latencies. */
function rankOf({ costs }: PlacementCost): Readonly<Record<'unknown' | 'totalMs' | 'worstMs', number>> {
  const knownLatenciesMs = costs.flatMap(({ wait }) => wait?.firstWriteMs ?? []);
  return {
    unknown: costs.length - knownLatenciesMs.length,
    totalMs: sum(knownLatenciesMs),
    worstMs: Math.max(0, ...knownLatenciesMs),
  };
}

/** The number of replicas per region. A region without a replica is omitted. */
type ReplicaCounts = ReadonlyMap<string, number>;

function replicaCountsOf(placement: Placement, regions: readonly Region[]): ReplicaCounts {
  const wantedCounts = new Map(placement === 'all' ? regions.map(({ name }) => [name, 1]) : Object.entries(placement));
  const replicaCounts = regions.map(
    ({ name, stores }) => [name, Math.min(wantedCounts.get(name) ?? 0, stores.length)] as const,
  );
  return new Map(replicaCounts.filter(([, count]) => count > 0));
}

/**
 * The latency for clients in `region`. The *proposer* is the region that runs Paxos for them: `region` itself if it has
 * a replica, and otherwise the nearest region that has one.
 */
function costFrom(region: string, replicaCounts: ReplicaCounts, rttMs: RoundTrips): RegionCost {
  const hopMs = (to: string): number | undefined => (to === region ? 0 : rttMs(region, to));
  const latencyThrough = (proposer: string, unknownMs: number): NetworkLatency => {
    const { readMs, firstWriteMs } = latencyAt(proposer, replicaCounts, (other) => rttMs(proposer, other) ?? unknownMs);
    const ms = hopMs(proposer) ?? unknownMs;
    return { readMs: Math.round(ms + readMs), firstWriteMs: Math.round(ms + firstWriteMs) };
  };
  // Unmeasured round trips leave open which region is nearest, and how long it takes. So the latency is computed for
  // each candidate, with the unknown times as 0 and as infinite. It is known if all these results agree.
  const holders = replicaCounts.has(region) ? [region] : [...replicaCounts.keys()];
  const nearestMs = Math.min(...holders.map((holder) => hopMs(holder) ?? Infinity));
  const possibleProposers = holders.filter((holder) => (hopMs(holder) ?? nearestMs) === nearestMs);
  const [lowerBounds, upperBounds] = [
    possibleProposers.map((one) => latencyThrough(one, 0)),
    possibleProposers.map((one) => latencyThrough(one, Infinity)),
  ];
  const waitMin = {
    readMs: Math.min(...lowerBounds.map(({ readMs }) => readMs)),
    firstWriteMs: Math.min(...lowerBounds.map(({ firstWriteMs }) => firstWriteMs)),
  };
  const isKnown = upperBounds.every(
    (wait) => wait.readMs === waitMin.readMs && wait.firstWriteMs === waitMin.firstWriteMs,
  );
  return { region, wait: isKnown ? waitMin : null, waitMin };
}

/**
 * The latency of requests that the region `proposer` coordinates. A read takes one round trip to a majority. A first
 * write (`firstWriteMs`) takes two, one per Paxos phase. But if the region's own replicas are at most one vote short of
 * a majority, it takes only one: a remote replica can then promise and accept in a single step.
 */
function latencyAt(proposer: string, replicaCounts: ReplicaCounts, rttMs: (to: string) => number): NetworkLatency {
  const replyTimesMs = [...replicaCounts]
    .flatMap(([region, count]) => Array<number>(count).fill(region === proposer ? 0 : rttMs(region)))
    .sort((one, other) => one - other);
  const required = majoritySize(replyTimesMs.length);
  const readMs = replyTimesMs[required - 1] as number;
  return { readMs, firstWriteMs: (replicaCounts.get(proposer) ?? 0) >= required - 1 ? readMs : 2 * readMs };
}

/** How many regions can be lost, the largest first, while a majority remains. `counts` are replicas per region. */
function lossesSurvivedBy(counts: readonly number[]): number {
  const largestFirst = [...counts].sort((one, other) => other - one);
  return largestFirst.findIndex((_count, at) => sum(largestFirst.slice(at + 1)) < majoritySize(sum(counts)));
}

/** All ways to choose `count` of the names, each in the given order. */
function combinations(names: readonly string[], count: number): readonly (readonly string[])[] {
  if (count === 0) return [[]];
  return names.flatMap((name, at) => combinations(names.slice(at + 1), count - 1).map((rest) => [name, ...rest]));
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
