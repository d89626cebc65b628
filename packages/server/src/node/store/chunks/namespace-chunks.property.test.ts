import { endOfNamespace, type NamespaceId, type RecordKey, recordKey, type StoreName } from '@meridian/core/base/ids';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import type { Chunk } from '@meridian/core/replication/digests/chunk-list';
import { PeerDigests } from '@meridian/core/replication/digests/peer-digests';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { xxh3Hashes } from '../../../adapters/system/xxh3-hashes.ts';
import type { Store } from '../../../ports/store.ts';
import { onStore, type StoreAlone } from '../store.testing.ts';
import { NamespaceChunks } from './namespace-chunks.ts';

const ID = 'shop.1' as NamespaceId;
const END = endOfNamespace(ID);
const REPLICAS: readonly Replica[] = ['us-1', 'us-2'].map((store) => ({ store, region: 'us' }) as Replica);
const DIGESTS = new PeerDigests('us-1' as StoreName);

/** Reads pages of a few rows, and takes its time before and after each. */
function slowReader({ store, time }: StoreAlone): Store {
  const scan: Store['scan'] = async (from, to) => {
    await time.sleep(1);
    const page = await store.scan(from, to, { rowsMax: 3, bytesMax: 1_000_000 });
    await time.sleep(2);
    return page;
  };
  return { scan } as Store;
}

function chunksOn(alone: StoreAlone, store: Store = alone.store, wallMs = () => 0): NamespaceChunks {
  const rules = {
    hashes: xxh3Hashes,
    chunkKeys: 4,
    replicas: () => REPLICAS,
    digests: DIGESTS,
    onCorrupt: () => undefined,
  };
  return new NamespaceChunks(ID, { store, clock: alone.clock, wallMs, rules });
}

type Figures = Omit<Chunk, 'scannedAtMs' | 'digests'> & { readonly digest: bigint };

async function upToDate(chunks: NamespaceChunks): Promise<readonly Figures[]> {
  const found: Figures[] = [];
  for (let after = recordKey(ID, ''); after !== END;) {
    const { chunk } = await chunks.freshChunkAfter(after);
    const { scannedAtMs: _scannedAtMs, digests: _digests, ...rest } = chunk;
    found.push({ ...rest, digest: DIGESTS.digestSharedWith('us-2' as StoreName, chunk) });
    after = chunk.upTo;
  }
  return found;
}

/** Writes a key, or removes it at version 0. */
async function write(
  { store, time }: StoreAlone,
  chunks: NamespaceChunks,
  key: RecordKey,
  version: number,
): Promise<void> {
  const bytes = version === 0 ? null : encodeRecord(record([sibling(dot('a.1', version))]));
  await store.update([key], () => ({ writes: [{ key, record: bytes }], result: undefined }));
  // Readers may see a change before it is reported.
  await time.sleep(3);
  chunks.list.onChange(key);
}

describe('the chunks of a namespace', () => {
  it('follow the store, whatever is written while they are scanned', async () => {
    const step = fc.tuple(fc.nat(40), fc.nat(3), fc.constantFrom('write', 'scan', 'wait'));
    const play = (steps: readonly [number, number, string][]) =>
      onStore(async (alone) => {
        const chunks = chunksOn(alone, slowReader(alone));
        const scanning: Promise<unknown>[] = [];
        for (const [at, version, action] of steps) {
          const key = recordKey(ID, `key-${at}`);
          if (action === 'write') await write(alone, chunks, key, version);
          else if (action === 'scan') scanning.push(chunks.scan(key, version));
          else await alone.time.sleep(version);
        }
        await Promise.all(scanning);
        expect(await upToDate(chunks)).toEqual(await upToDate(chunksOn(alone)));
        const { keys } = chunks.list;
        expect(keys).toBe((await alone.store.metrics()).records);
      });
    await fc.assert(fc.property(fc.array(step, { maxLength: 80 }), play), { numRuns: 300 });
  });

  it('are the same whether commits adjust them or they are scanned anew', async () => {
    const step = fc.tuple(fc.nat(40), fc.nat(3), fc.nat(60), fc.constantFrom('write', 'write', 'scan', 'all', 'wait'));
    let adjusted = 0;
    const play = (steps: readonly [number, number, number, string][]) =>
      onStore(async (alone) => {
        const { store, time } = alone;
        const chunks = chunksOn(alone, slowReader(alone), () => time.nowMs);
        store.onRowChanges?.((changes) => {
          for (const change of changes) adjusted += Number(chunks.adjust(change, true));
        });
        const running: Promise<unknown>[] = [];
        for (const [at, version, ms, action] of steps) {
          const key = recordKey(ID, `key-${at}`);
          const value = {
            ...sibling(dot('a.1', version || 1)),
            expiresAtMs: ms % 2 ? null : Math.floor(time.nowMs) + ms,
          };
          const writes = [{ key, record: version === 0 ? null : encodeRecord(record([value])) }];
          if (action === 'write') running.push(store.update([key], () => ({ writes, result: undefined })));
          else if (action === 'scan') running.push(chunks.scan(key, version));
          else await (action === 'all' ? upToDate(chunks) : time.sleep(ms));
        }
        await Promise.all(running);
        // A chunk has the values that end at its `expiresAtMs` or later. The background task scans it again when that time has come.
        for (const { upTo, digest, keys, bytes, expiring, expiresAtMs } of await upToDate(chunks)) {
          const anew = await upToDate(chunksOn(alone, store, () => Math.min(expiresAtMs - 1, Number.MAX_VALUE)));
          expect(anew.find((chunk) => chunk.upTo === upTo)).toMatchObject({ digest, keys, bytes, expiring });
        }
        expect(chunks.list.keys).toBe((await upToDate(chunks)).reduce((sum, { keys }) => sum + keys, 0));
      });
    await fc.assert(fc.property(fc.array(step, { maxLength: 80, size: 'max' }), play), { numRuns: 100 });
    expect(adjusted).toBeGreaterThan(200);
  });
});
