import { expect, it } from 'vitest';
import { storageLines } from './storage-lines.ts';

const cached = (store: string, reads: number, hits: number) => ({
  store,
  engine: 'postgres',
  cache: { reads, hits, hitRate: null },
});

it('names the engine of each store, and adds up the reads of nodes that share a cache', () => {
  const nodes = [
    { store: 'us', engine: null, cache: null },
    cached('us', 900, 900),
    cached('us', 100, 99),
    cached('eu', 0, 0),
    { store: 'ap', engine: 'leveldb', cache: null },
    { store: 'sa', engine: null, cache: null },
  ];
  expect(storageLines(nodes)).toEqual([
    'engine postgres: us, eu',
    'engine leveldb: ap',
    'engine unknown: sa',
    'cache of us: hit rate 99% of 1,000 reads in the last minute',
    'cache of eu: no reads in the last minute',
  ]);
});

it('prints nothing if no store reports its engine', () => {
  expect(storageLines([{ store: 'us', engine: null, cache: null }])).toEqual([]);
});

it('counts many stores of one engine', () => {
  const nodes = ['a', 'b', 'c', 'd'].map((store) => ({ store, engine: 'leveldb', cache: null }));
  expect(storageLines(nodes)).toEqual(['engine leveldb: all 4 stores']);
});

it.each([
  [['leveldb', 'leveldb', 'leveldb'], 'engine leveldb: 0, 1, 2'],
  [['leveldb', 'leveldb', 'leveldb', 'leveldb', 'postgres'], 'engine leveldb: 0, 1, 2, 3'],
])('names the stores if they are few, or have different engines: %j', (engines, line) => {
  expect(storageLines(engines.map((engine, at) => ({ store: String(at), engine, cache: null })))[0]).toBe(line);
});
