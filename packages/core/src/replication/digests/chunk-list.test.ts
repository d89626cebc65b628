import { describe, expect, it } from 'vitest';
import { endOfNamespace, type NamespaceId, recordKey } from '../../base/ids.ts';
import { type Chunk, ChunkList } from './chunk-list.ts';

const ID = 'shop.1' as NamespaceId;
const key = (name: string) => recordKey(ID, name);
const chunk = (upTo: string, keys = 1): Chunk => ({
  upTo: upTo === 'end' ? endOfNamespace(ID) : key(upTo),
  digests: new BigUint64Array(0),
  keys,
  bytes: 10 * keys,
  expiresAtMs: Number.POSITIVE_INFINITY,
  expiring: 0,
  scannedAtMs: 0,
});
const staleIn = (list: ChunkList) =>
  Array.from({ length: list.length }, (_none, at) => list.at(at)).flatMap((placed) =>
    placed?.isStale ? [placed.chunk.upTo] : [],
  );

describe('the chunks of a namespace', () => {
  it('are scanned one after another', () => {
    const list = new ChunkList(ID);
    list.insertScanned(key(''), chunk('d', 2), false);
    expect([list.length, list.keys, list.isScanned]).toEqual([2, 2, false]);
    list.insertScanned(key('d'), chunk('end', 3), false);
    expect([list.length, list.keys, list.bytes, list.isScanned]).toEqual([2, 5, 50, true]);
    expect(staleIn(list)).toEqual([]);
    list.onChange(key('e'));
    expect(staleIn(list)).toEqual([endOfNamespace(ID)]);
  });

  it('must be scanned again if a new one takes some of their keys', () => {
    const list = new ChunkList(ID);
    list.insertScanned(key(''), chunk('d'), false);
    list.insertScanned(key('d'), chunk('m'), false);
    list.insertScanned(key('m'), chunk('end'), false);
    list.insertScanned(key(''), chunk('g'), false);
    expect(staleIn(list)).toEqual([key('m')]);
    list.insertScanned(key('g'), chunk('m'), false);
    expect(staleIn(list)).toEqual([]);
  });

  it('include reported growth until they are scanned again, and never twice', () => {
    const list = new ChunkList(ID);
    list.onGrowth(key('a'), 30);
    list.onGrowth(key('z'), 20);
    expect([list.bytes, list.isScanned]).toEqual([50, false]);
    list.insertScanned(key(''), chunk('d', 3), false);
    expect(list.bytes).toBe(50);
    list.insertScanned(key('d'), chunk('end', 2), false);
    expect(list.bytes).toBe(50);
    list.onGrowth(key('z'), 100);
    expect([list.bytes, staleIn(list)]).toEqual([150, [endOfNamespace(ID)]]);
    list.insertScanned(key('d'), chunk('m', 4), false);
    expect(list.bytes).toBe(150);
    list.insertScanned(key('m'), chunk('end', 8), false);
    expect(list.bytes).toBe(150);
    list.onGrowth(key('a'), -10);
    expect(list.bytes).toBe(140);
  });

  it('do not miss what was there before, although only a part was scanned after a start', () => {
    const list = new ChunkList(ID);
    list.onGrowth(key('a'), 10);
    list.insertScanned(key(''), chunk('d', 5), false);
    expect(list.bytes).toBe(50);
    list.insertScanned(key('d'), chunk('end', 5), false);
    expect(list.bytes).toBe(100);
  });
});
