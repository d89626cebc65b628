import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type NamespaceId, recordKey } from '@meridian/core/base/ids';
import { ALL_PARTITIONS } from '@meridian/core/cluster/placement/partition';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { type Chunk, emptyChunk } from '@meridian/core/replication/digests/chunk-list';
import { applyRowToChunk, CHUNK_KEYS, endsChunk, type ScanRules } from '@meridian/core/replication/digests/chunk-scan';
import { PeerDigests } from '@meridian/core/replication/digests/peer-digests';
import { xxh3Hashes } from '@meridian/server/adapters/system/xxh3-hashes';
import { layoutIn, placementIn, type Shape } from './shape.ts';

const KEYS = 1_000_000;
const REPLICAS_PER_REGION = 3;
const NAMESPACE = 'users.1' as NamespaceId;

/** The memory that the repair digests of a million keys take in one store, with three replicas per region. */
export async function digestMegabytes(shape: Shape): Promise<number> {
  const chunks = chunksOf(shape, KEYS);
  const withChunks = await usedBytes();
  chunks.length = 0;
  return (withChunks - (await usedBytes())) / 1e6;
}

/** The chunks of a store that has so many keys. */
export function chunksOf(shape: Shape, keys: number): Chunk[] {
  const table = new PlacementTable(layoutIn(shape), xxh3Hashes.text);
  const self = table.allStores()[0]!.name;
  const placement = placementIn(shape, REPLICAS_PER_REGION);
  const held = ALL_PARTITIONS.filter((partition) => table.hosts(self, placement, partition));
  let next = 0;
  const rules: ScanRules = {
    hashes: xxh3Hashes,
    chunkKeys: CHUNK_KEYS,
    replicas: () => table.replicas(placement, held[next++ % held.length]!),
    digests: new PeerDigests(self),
    onCorrupt: () => undefined,
  };
  const row = encodeRecord(record([sibling(dot('a.1', 1))]));
  const chunks = [emptyChunk(recordKey(NAMESPACE, ''), 0)];
  for (let at = 0; at < keys; at++) {
    const key = recordKey(NAMESPACE, `user:${at}`);
    const keyHash = xxh3Hashes.text(key);
    applyRowToChunk(chunks.at(-1)!, { key, keyHash, record: row }, 1, rules, 0);
    if (endsChunk(keyHash, CHUNK_KEYS)) chunks.push(emptyChunk(key, 0));
  }
  return chunks;
}

async function usedBytes(): Promise<number> {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  // Buffers are released some time after the collection that finds them.
  for (let round = 0; round < 4; round++) {
    collect();
    await setImmediate();
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}
