// The first step of anti-entropy: compares digests of key ranges with a peer, to find the ranges in which the two stores differ.
// A range excludes the key `after`, and includes the key `upTo`.
// `store.shared` is set if several nodes use one database. Its `refresh` catches up with the other nodes' writes.

import { compareKeys, type NodeName, namespaceIdOf, type StoreName } from '@meridian/core/base/ids';
import type { Call, Result } from '@meridian/core/protocol/calls';
import type { Chunk } from '@meridian/core/replication/digests/chunk-list';
import {
  type ComparedKeyRange,
  combineIntoRangeDigests,
  decodeRanges,
  differingRanges,
  encodeRanges,
  type StorePair,
} from '@meridian/core/replication/digests/range-digests';
import { CallFailed } from '../cluster/calls.ts';
import type { Peer } from '../cluster/peer.ts';
import { sleep } from '../runtime/timing.ts';
import type { RequestOptions } from '../service/request.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { rethrowAsMeridianError } from '../store/store-errors.ts';

type Dependencies = ClusterView & Pick<NodeContext, 'calls' | 'clock' | 'hashes' | 'placement' | 'storeChunks'>;

/**
 * How many chunks (ranges of adjacent keys) a coarse digest covers. Coarse digests are compared first, so stores with
 * equal data exchange only 150 bytes for a million keys. Where they differ, `compare` runs again with 1 chunk per
 * digest.
 */
const CHUNKS_PER_DIGEST = 256;
/**
 * How long a store may spend recomputing stale digests for one response. The response then covers only
 * the range that is up to date, and the caller requests the rest in another call.
 */
const RECOMPUTE_MS_MAX = 500;
/** How long a call to a running peer is retried. A response covers at least one chunk, and a chunk of large values can hold gigabytes. */
const RETRY_FOR_MS = 120_000;
/** The time within which a write normally reaches all reachable stores. Differences that last longer are not just writes in flight. */
const REPLICATED_MS = 2_000;
/** After computing digests for this long, the node pauses for the same time, so that client requests are served. */
const WORK_MS = 10;

export interface ComparisonOptions extends RequestOptions {
  /**
   * If set, each store in a shared database first rereads some chunks whose last scan is at least this old
   * (`StoreChunks.flagOldestForRescan`). That detects rows which other programs have deleted.
   */
  readonly spotCheckAgeMs?: number;
}

/**
 * Yields the key ranges in which this store and the peer's store differ, by comparing digests of their records.
 * Every differing key is in one of the ranges, unless it was written during the comparison.
 * @throws CallFailed, MeridianError
 */
export async function* findDifferingRanges(
  context: Dependencies,
  peer: Peer,
  range: ComparedKeyRange,
  options: ComparisonOptions,
): AsyncGenerator<ComparedKeyRange> {
  const { spotCheckAgeMs: ageMs } = options;
  if (ageMs !== undefined) context.storeChunks.flagOldestForRescan(namespaceIdOf(range.after), ageMs);
  const peerAgeMs = peer.isStoreShared ? ageMs : undefined;
  for await (const coarseRange of compare(context, peer, range, CHUNKS_PER_DIGEST, options, peerAgeMs))
    yield* compare(context, peer, coarseRange, 1, options);
}

/**
 * Yields the key ranges in which this store and the peer's store differ for longer than replication takes. Compares digests,
 * waits `REPLICATED_MS`, and compares the differing ranges again. That filters out differences that were only writes in flight.
 */
export async function* findRangesThatKeepDiffering(
  context: Dependencies,
  peer: Peer,
  range: ComparedKeyRange,
  options: ComparisonOptions,
): AsyncGenerator<ComparedKeyRange> {
  const ranges: ComparedKeyRange[] = [];
  for await (const differing of findDifferingRanges(context, peer, range, options)) {
    const previousRange = ranges.at(-1);
    if (previousRange?.upTo === differing.after)
      ranges[ranges.length - 1] = { ...differing, after: previousRange.after };
    else ranges.push(differing);
  }
  if (ranges.length === 0) return;
  await sleep(context.clock, REPLICATED_MS);
  for (const differing of ranges) yield* compare(context, peer, differing, 1, options);
}

/** Yields the parts of a range whose digests differ from the peer's. `spotCheckAgeMs` goes with the first call only. */
async function* compare(
  context: Dependencies,
  peer: Peer,
  { after, upTo }: ComparedKeyRange,
  chunksPerDigest: number,
  options: ComparisonOptions,
  spotCheckAgeMs?: number,
): AsyncGenerator<ComparedKeyRange> {
  const { store, storeChunks } = context;
  // `chunkKeys` is the average number of keys in a chunk.
  const keysPerDigest = chunksPerDigest * storeChunks.chunkKeys;
  const pair = storePairWith(context, peer.storeName);
  for (let rangeStart = after; rangeStart !== upTo;) {
    const call: Call<'digests'> = {
      kind: 'digests',
      after: rangeStart,
      upTo,
      keysPerDigest,
      spotCheckAgeMs: rangeStart === after ? spotCheckAgeMs : undefined,
    };
    const { upTo: coveredUpTo, digests } = await requestDigests(context, peer, call, options);
    await store.shared?.refresh().catch(rethrowAsMeridianError);
    const { chunks } = await readChunks(
      context,
      { after: rangeStart, upTo: coveredUpTo },
      Number.POSITIVE_INFINITY,
      pair,
    );
    yield* differingRanges({ after: rangeStart, upTo: coveredUpTo }, chunks, decodeRanges(digests), pair);
    rangeStart = coveredUpTo;
  }
}

/** Requests digests, with retries. The peer continues to compute them after a call has timed out, so a later call finds them ready. */
async function requestDigests(
  { calls, clock, peers }: Dependencies,
  peer: Peer,
  call: Call<'digests'>,
  { requestId, timeoutMs }: RequestOptions,
): Promise<Result<'digests'>> {
  for (const untilMs = clock.monotonicMs() + RETRY_FOR_MS; ;) {
    try {
      return await calls.call(peer.node, requestId, { timeoutMs }, call);
    } catch (error) {
      const mayStillBeComputing = error instanceof CallFailed && error.wasSent && peers.isLive(peer) && peer.isServing;
      if (!mayStillBeComputing || clock.monotonicMs() >= untilMs) throw error;
    }
  }
}

/**
 * Schedules the digests of a range of keys to be recomputed. Call it if the digests of two stores differed although all their records were
 * equal. The cached digest is then out of date, because a record was removed or changed without a commit that this node saw.
 */
export function scanAgain(context: Dependencies, { after, upTo }: ComparedKeyRange): void {
  context.storeChunks.chunksOf(namespaceIdOf(after))?.list.markRangeStale(after, upTo);
}

/** Responds to a peer's anti-entropy request with this store's digests for a range of keys. */
export async function handleDigestsCall(
  context: Dependencies,
  from: NodeName,
  { after, upTo, keysPerDigest, spotCheckAgeMs }: Call<'digests'>,
): Promise<Result<'digests'>> {
  const { store, placement } = context;
  const pair = storePairWith(context, placement.node(from)?.store as StoreName);
  await store.shared?.refresh().catch(rethrowAsMeridianError);
  if (spotCheckAgeMs !== undefined) context.storeChunks.flagOldestForRescan(namespaceIdOf(after), spotCheckAgeMs);
  const read = await readChunks(context, { after, upTo }, RECOMPUTE_MS_MAX, pair);
  const digests = encodeRanges(combineIntoRangeDigests(read.chunks, pair, keysPerDigest));
  return { storeId: store.id, upTo: read.upTo, digests };
}

/** Restricts digests to the keys that both this store and `other` hold. */
function storePairWith(context: Dependencies, other: StoreName): StorePair {
  const { storeChunks, catalog, hashes } = context;
  return {
    digestOf: (chunk) => storeChunks.digests.digestSharedWith(other, chunk),
    isShared: (key) => catalog.isHeldHere(key) && catalog.isHeldBy(other, key),
    hash: hashes.text,
  };
}

/**
 * Returns the chunks that cover a key range, with their digests brought up to
 * date. If that takes longer than `timeLimitMs`, stops early, at the next chunk whose last key belongs on
 * both stores. The returned `upTo` is the end of the covered range.
 */
async function readChunks(
  context: Dependencies,
  { after, upTo }: ComparedKeyRange,
  timeLimitMs: number,
  { isShared }: StorePair,
) {
  const { clock, storeChunks } = context;
  let workingSinceMs = clock.monotonicMs();
  const untilMs = workingSinceMs + timeLimitMs;
  const chunks: Chunk[] = [];
  const namespaceChunks = storeChunks.chunksOf(namespaceIdOf(after));
  if (!namespaceChunks) return { chunks, upTo };
  for (let last = after; ;) {
    const { chunk } = await namespaceChunks.freshChunkAfter(last).catch(rethrowAsMeridianError);
    chunks.push(chunk);
    last = chunk.upTo;
    if (compareKeys(last, upTo) >= 0) return { chunks, upTo };
    const nowMs = clock.monotonicMs();
    if (nowMs >= untilMs && isShared(last)) return { chunks, upTo: last };
    if (nowMs - workingSinceMs < WORK_MS) continue;
    await sleep(clock, nowMs - workingSinceMs);
    workingSinceMs = clock.monotonicMs();
  }
}
