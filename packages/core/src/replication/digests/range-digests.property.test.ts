import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  compareKeys,
  endOfNamespace,
  type NamespaceId,
  type RecordKey,
  recordKey,
  type StoreName,
} from '../../base/ids.ts';
import type { Replica } from '../../cluster/placement/by-distance.ts';
import { testHash } from '../../cluster/placement/hash.testing.ts';
import { encodeRecord } from '../../record/codec/record-codec.ts';
import { dot, record, sibling } from '../../record/entries/record.testing.ts';
import { type Chunk, ChunkList, emptyChunk } from './chunk-list.ts';
import { applyRowToChunk, endsChunk, type ScanRules } from './chunk-scan.ts';
import { PeerDigests } from './peer-digests.ts';
import {
  combineIntoRangeDigests,
  decodeRanges,
  differingRanges,
  encodeRanges,
  type StorePair,
} from './range-digests.ts';

const ID = 'shop.1' as NamespaceId;
const START = recordKey(ID, '');
const [LEFT, RIGHT, OTHER] = ['left', 'right', 'other'] as StoreName[] as [StoreName, StoreName, StoreName];
const replicasOf = (...stores: StoreName[]) => stores.map((store) => ({ store, region: 'r' }) as Replica);
/** A key of each list in turn. Two of three keys are held by both stores. */
const LISTS = [replicasOf(LEFT, RIGHT), replicasOf(LEFT, OTHER), replicasOf(OTHER, LEFT, RIGHT), replicasOf(RIGHT)];

const hashes = { text: testHash, bytes: (bytes: Uint8Array) => testHash(bytes.toHex()) };
const rules: Omit<ScanRules, 'digests'> = {
  hashes,
  chunkKeys: 4,
  replicas: (key) => LISTS[Number(testHash(key) >> 60n) % LISTS.length] as readonly Replica[],
  onCorrupt: () => expect.fail('no row is damaged'),
};
const isOn = (key: RecordKey, store: StoreName) => rules.replicas(key).some((replica) => replica.store === store);
const DIGESTS = new Map([LEFT, RIGHT].map((store) => [store, new PeerDigests(store)]));
const pairAt = (self: StoreName, peer: StoreName): StorePair => ({
  digestOf: (chunk) => DIGESTS.get(self)!.digestSharedWith(peer, chunk),
  isShared: (key) => isOn(key, LEFT) && isOn(key, RIGHT),
  hash: testHash,
});
const pair = pairAt(LEFT, RIGHT);

type Rows = ReadonlyMap<RecordKey, number>;

function chunksOf(rows: Rows, store: StoreName): readonly Chunk[] {
  const list = new ChunkList(ID);
  const own = { ...rules, digests: DIGESTS.get(store)! };
  let after = START;
  let chunk = emptyChunk(START, 0);
  for (const [key, version] of [...rows].sort(([left], [right]) => compareKeys(left, right))) {
    // The left store also has rows that it has given away.
    if (!isOn(key, store) && store !== LEFT) continue;
    const keyHash = hashes.text(key);
    applyRowToChunk(chunk, { key, keyHash, record: encodeRecord(record([sibling(dot('a.1', version))])) }, 1, own, 0);
    if (!endsChunk(keyHash, rules.chunkKeys)) continue;
    list.insertScanned(after, { ...chunk, upTo: key }, false);
    after = key;
    chunk = emptyChunk(START, 0);
  }
  list.insertScanned(after, { ...chunk, upTo: endOfNamespace(ID) }, false);
  return Array.from({ length: list.length }, (_none, at) => list.at(at)?.chunk as Chunk);
}

const rows: fc.Arbitrary<Rows> = fc
  .array(fc.tuple(fc.nat(300), fc.integer({ min: 1, max: 2 })), { maxLength: 120 })
  .map((drawn) => new Map(drawn.map(([key, version]) => [recordKey(ID, `key-${key}`), version])));

describe('digests of ranges', () => {
  it('show each difference between two stores, and nothing else', async () => {
    const changes = fc.array(fc.tuple(fc.nat(300), fc.nat(3)), { maxLength: 4 });
    await fc.assert(
      fc.property(rows, changes, fc.constantFrom(4, 16), (left, changed, keys) => {
        const right = new Map(left);
        for (const [at, version] of changed) {
          const key = recordKey(ID, `key-${at}`);
          if (version === 0) right.delete(key);
          else right.set(key, version);
        }
        const whole = { after: START, upTo: endOfNamespace(ID) };
        const sent = decodeRanges(
          encodeRanges(combineIntoRangeDigests(chunksOf(right, RIGHT), pairAt(RIGHT, LEFT), keys)),
        );
        const found = differingRanges(whole, chunksOf(left, LEFT), sent, pair);
        const different = [...new Set([...left.keys(), ...right.keys()])].filter(
          (key) => pair.isShared(key) && left.get(key) !== right.get(key),
        );
        const isIn = (key: RecordKey) =>
          found.findIndex(({ after, upTo }) => compareKeys(key, after) > 0 && compareKeys(key, upTo) <= 0);
        expect(different.filter((key) => isIn(key) < 0)).toEqual([]);
        expect(new Set(different.map(isIn)).size).toBe(found.length);
      }),
      { numRuns: 500 },
    );
  });

  it('differ if two keys have exchanged their records', () => {
    const [one, two] = [recordKey(ID, 'key-1'), recordKey(ID, 'key-2')];
    const of = (first: number, second: number) =>
      chunksOf(
        new Map([
          [one, first],
          [two, second],
        ]),
        LEFT,
      ).flatMap(({ digests }) => [...digests.values()]);
    expect(of(1, 2)).not.toEqual(of(2, 1));
    expect(of(1, 2)).toEqual(of(1, 2));
  });
});
