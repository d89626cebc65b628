// Saves a store's anti-entropy digests at shutdown, so that the next start need not rescan the whole store.
// Digests and sizes are kept per *chunk*, a range of adjacent keys. A chunk has one digest per peer, which covers the
// keys that this store shares with that peer. Several peers often have the same digest, so each distinct digest is
// saved once, with the list of the stores that it applies to.

import type { NamespaceId, RecordKey, StoreName } from '@meridian/core/base/ids';
import { type ChunkList, type ChunkWithStatus, emptyChunk } from '@meridian/core/replication/digests/chunk-list';
import type { PeerDigests } from '@meridian/core/replication/digests/peer-digests';
import { REPAIRED_METADATA, type Store } from '../../../ports/store.ts';

/**
 * The metadata entry with the saved chunks. Its first line has the store's id and sequence at the time of the save.
 * Each further line is a `SavedNamespace` in JSON.
 */
const CHUNKS_ENTRY = 'namespace-chunks';
/**
 * Enough for about 100 million keys if they all have the same replicas, or 12 million with 26 peers.
 * Namespaces beyond this limit are rescanned.
 */
const ENTRY_LENGTH_MAX = 16 * 1024 * 1024;

type SavedChunk = readonly [
  /** The upper bound of the chunk's keys, inclusive. */
  upTo: RecordKey,
  keys: number,
  bytes: number,
  /** How many of the keys have a TTL. */
  expiring: number,
  /** No value of the chunk expires before this time. `null` stands for infinity. */
  expiresAtMs: number | null,
  scannedAtWallMs: number,
  isStale: 0 | 1,
  /** Pairs of an index into `SavedNamespace.holders` and the digest for those stores, in hexadecimal. */
  digests: readonly (readonly [number, string])[],
];

export interface SavedNamespace {
  readonly id: NamespaceId;
  /** A hash of the chunk size and the placement when the chunks were computed. If either changes, they are invalid. */
  readonly rules: string;
  /**
   * The lists of stores to which the chunks' `digests` refer by index. Each list includes this store. If store A has
   * the digest x for both B and C, it saves x once, for [A, B, C].
   * A peer in several of a chunk's lists gets the sum of their digests. That also reads the entries of release
   * 0.8.0, which saved one digest per replica set: x for [A, B] and y for [A, B, C] give B x + y, and C y.
   */
  readonly holders: readonly (readonly StoreName[])[];
  readonly chunks: readonly SavedChunk[];
}

/**
 * Converts a namespace's chunks to their saved form. `wallAheadMs`, the wall-clock time minus the monotonic time,
 * converts the scan times, because monotonic times do not survive a restart.
 */
export function toSavedNamespace(
  id: NamespaceId,
  rules: string,
  list: ChunkList,
  digests: PeerDigests,
  wallAheadMs: number,
): SavedNamespace {
  const holders: (readonly StoreName[])[] = [];
  const holderIndexes = new Map<string, number>();
  const holderIndexOf = (peers: readonly StoreName[]): number => {
    const name = peers.join(' ');
    if (!holderIndexes.has(name)) holderIndexes.set(name, holders.push([digests.self, ...peers]) - 1);
    return holderIndexes.get(name) as number;
  };
  const chunks = Array.from({ length: list.length }, (_none, at): SavedChunk => {
    const { chunk, isStale } = list.at(at) as ChunkWithStatus;
    const { upTo, keys, bytes, expiring, expiresAtMs, scannedAtMs } = chunk;
    const sums = [...digests.peersByDigest(chunk)].map(
      ([sum, peers]) => [holderIndexOf(peers), sum.toString(16)] as const,
    );
    const savedExpiryMs = Number.isFinite(expiresAtMs) ? expiresAtMs : null;
    return [upTo, keys, bytes, expiring, savedExpiryMs, Math.round(scannedAtMs + wallAheadMs), isStale ? 1 : 0, sums];
  });
  return { id, rules, holders, chunks };
}

/** Loads the saved chunks into a list that was never scanned. */
export function restoreChunks(list: ChunkList, saved: SavedNamespace, digests: PeerDigests, wallAheadMs: number): void {
  const holders = saved.holders.map((stores) => stores.map((store) => ({ store })));
  // `after` is the exclusive lower bound of the next chunk's keys.
  let { after } = list.at(0) as ChunkWithStatus;
  for (const [upTo, keys, bytes, expiring, savedExpiryMs, scannedAtWallMs, isStale, sums] of saved.chunks) {
    const expiresAtMs = savedExpiryMs ?? Number.POSITIVE_INFINITY;
    const chunk = { ...emptyChunk(upTo, scannedAtWallMs - wallAheadMs), keys, bytes, expiring, expiresAtMs };
    for (const [holderIndex, sum] of sums) digests.add(chunk, holders[holderIndex] ?? [], BigInt(`0x${sum}`));
    list.insertScanned(after, chunk, isStale === 1);
    after = upTo;
  }
}

/** Writes the chunks to the store's metadata. Call this at shutdown, once the store accepts no more writes. */
export async function saveChunks(store: Store, namespaces: Iterable<SavedNamespace>): Promise<void> {
  const lines = [stateOf(store)];
  let length = 0;
  for (const namespace of namespaces) {
    const line = JSON.stringify(namespace);
    if (length + line.length > ENTRY_LENGTH_MAX) continue;
    length += line.length;
    lines.push(line);
  }
  if (lines.length > 1) await store.setMetadataEntry(CHUNKS_ENTRY, lines.join('\n'));
}

/**
 * Reads the saved chunks. Returns an empty map if the store was repaired or written since the save, for example by an
 * earlier release.
 */
export function loadSavedChunks(store: Store): Map<NamespaceId, SavedNamespace> {
  const [state, ...lines] = store.metadataEntry(CHUNKS_ENTRY)?.split('\n') ?? [];
  const saved =
    state === stateOf(store) && !store.metadataEntry(REPAIRED_METADATA)
      ? lines.map((line) => JSON.parse(line) as SavedNamespace)
      : [];
  return new Map(saved.map((namespace) => [namespace.id, namespace]));
}

/**
 * Deletes the saved chunks. Must run before any row is removed: removals do not change the store's sequence, so the
 * outdated chunks would still look valid. The entry also contains key names, which must not outlive an erasure.
 */
export async function deleteSavedChunks(store: Store): Promise<void> {
  if (store.metadataEntry(CHUNKS_ENTRY)) await store.setMetadataEntry(CHUNKS_ENTRY, '');
}

function stateOf({ id, sequence }: Store): string {
  return `${id} ${sequence}`;
}
