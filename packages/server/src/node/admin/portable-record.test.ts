import { decodeRecord, encodeRecord } from '@meridian/core/record/codec/record-codec';
import { encodeCompressedValue } from '@meridian/core/record/values/compressed-value';
import { NO_COMPRESSION } from '@meridian/core/record/values/compressed-value.testing';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';
import type { PortableRecord } from '../service/replication.ts';
import { GONE, portableRecord } from './portable-record.testing.ts';
import { parsePortableRecord, toPortableRecord } from './portable-record.ts';

const sibling = fc.record({
  store: fc.constantFrom('us-1.abcd', 'eu.1.wxyz', 'a-b_c.9999'),
  sequence: fc.integer({ min: 1, max: 50 }),
  timeMs: fc.integer({ min: 0, max: 2 ** 47 }),
  body: fc.option(
    fc.uint8Array().map((bytes) => bytes.toBase64()),
    { nil: null },
  ),
  contentType: fc.constantFrom('text/plain', 'application/json', 'x/y'),
  expiresAtMs: fc.option(fc.integer({ min: 0, max: 2 ** 48 - 1 }), { nil: null }),
});
const portable = fc
  .uniqueArray(sibling, { maxLength: 5, selector: ({ store, sequence }) => `${store}:${sequence}` })
  .map(
    (siblings): PortableRecord => ({
      namespace: 'default',
      key: 'key',
      vector: Object.fromEntries(['us-1.abcd', 'eu.1.wxyz', 'a-b_c.9999'].map((store) => [store, 50])),
      siblings,
    }),
  );

describe('a portable record', () => {
  it('converts back to the same record, whatever the order of its values', async () => {
    await fc.assert(
      fc.property(portable, (given) => {
        const record = parsePortableRecord(given);
        const again = parsePortableRecord(
          JSON.parse(
            JSON.stringify(toPortableRecord('default', 'key', record, NO_COMPRESSION.decompress)),
          ) as PortableRecord,
        );
        expect(encodeRecord(again)).toEqual(encodeRecord(record));
        expect(encodeRecord(decodeRecord(encodeRecord(record)))).toEqual(encodeRecord(record));
      }),
    );
  });

  it('is rejected if it breaks an invariant', async () => {
    const good = { store: 'us-1.abcd', sequence: 1, timeMs: 1, body: '', contentType: 'x/y', expiresAtMs: null };
    const rejected = (siblings: readonly object[], vector: object = { 'us-1.abcd': 1 }) =>
      codeOf(
        Promise.resolve().then(() => parsePortableRecord({ namespace: 'n', key: 'k', vector, siblings } as never)),
      );
    expect(await rejected([good])).toBe('no error');
    for (const wrong of [
      { sequence: 2 },
      { sequence: 0 },
      { sequence: 0.5 },
      { timeMs: -1 },
      { timeMs: 2 ** 48 },
      { body: '*' },
      { store: 'other.abcd' },
    ])
      expect(await rejected([{ ...good, ...wrong }])).toBe('INVALID_BODY');
    expect(await rejected([good, good])).toBe('INVALID_BODY');
    for (const vector of [{ 'us-1.abcd': 0 }, { 'no store': 1 }, { 'us-1.abcd': 2 ** 53 }])
      expect(await rejected([], vector)).toBe('INVALID_BODY');
  });

  it('with a time far in the future does not remove values that are hidden later from the ledger', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const node = cluster.node('us-1');
      await node.service.namespaces.put('last', { conflict: 'lww' }, optionsOf());
      const late = (timeMs: number) => {
        const record = portableRecord('key', GONE, 1, { namespace: 'last' });
        return { ...record, siblings: record.siblings.map((sibling) => ({ ...sibling, timeMs })) };
      };
      expect(await codeOf(node.service.recordImport.importRecords([late(2 ** 48 - 1)], optionsOf()))).toBe(
        'INVALID_BODY',
      );
      await node.service.recordImport.importRecords([late(2 ** 47)], optionsOf());
      await cluster.settle();
      for (const one of ['us-1', 'eu-1', 'ap-1'])
        for (const other of ['us-1', 'eu-1']) if (one !== other) cluster.split(one, other);
      for (const at of ['us-1', 'eu-1']) await cluster.put(at, 'key', `of ${at}`, { in: 'last' });
      cluster.heal();
      await cluster.settle();
      await cluster.put('us-1', 'key', 'after', { in: 'last' });
      const { items: entries } = await node.service.ledger.list('last', 'key', optionsOf());
      expect(entries).toHaveLength(1);
    }));

  it('carries siblings and deletes from one cluster to another', async () => {
    let changes: readonly PortableRecord[] = [];
    await onCluster(THREE_REGIONS, async (cluster) => {
      cluster.split('us-1', 'eu-1');
      await cluster.put('us-1', 'both', 'left');
      await cluster.put('eu-1', 'both', 'right');
      await cluster.put('us-1', 'gone', 'x');
      await cluster.node('us-1').service.keyValues.delete('default', 'gone', undefined, optionsOf());
      cluster.heal();
      await cluster.settle();
      changes = (await cluster.node('ap-1').service.changeFeed.after(0, 100, 'default')).changes.map(
        ({ record }) => record,
      );
    });
    await onCluster({ other: 1 }, async (cluster) => {
      const response = await cluster.node('other-1').service.recordImport.importRecords(changes, optionsOf());
      expect(response).toEqual({ applied: 2, ignored: 0, concurrent: 1 });
      expect([...(await cluster.get('other-1', 'both'))].sort()).toEqual(['left', 'right']);
      expect(await cluster.get('other-1', 'gone')).toEqual([]);
    });
  });
});

describe('the stored form in a portable record', () => {
  const plain = portableRecord('key', GONE, 1);
  const withStored = (more: object, seen = plain.vector) => {
    const record = parsePortableRecord(plain);
    return {
      ...plain,
      vector: seen,
      stored: encodeRecord({ ...record, siblings: [{ ...record.siblings[0]!, ...more }] }).toBase64(),
    };
  };
  const withValue = (more: object) => ({ ...plain, siblings: [{ ...plain.siblings[0]!, ...more }] });

  it('gives the same record', () => {
    expect(parsePortableRecord(withStored({}))).toEqual(parsePortableRecord(plain));
  });

  it.each([
    ['corrupt bytes', { ...plain, stored: '/w==' }],
    ['another vector', withStored({}, { [GONE]: 2 })],
    ['JSON that is none', withStored({ contentType: 'application/json' })],
    ['a time far in the future', withStored({ timeMs: 2 ** 47 + 1 })],
    ['a session with an invalid store', withStored({ session: new Map([['?', 1]]) })],
    [
      'a compressed value, which may expand to any size',
      withStored(encodeCompressedValue({ contentType: 'a/b', plainBytes: 9, frame: Uint8Array.of(1) })),
    ],
    ['metadata with further bytes', withValue({ notes: 'AAA=' })],
    ['an unknown kind', withValue({ kind: 'other' })],
    ['a body that is not of its kind', withValue({ kind: 'part' })],
  ])('is rejected with %s', (_name, given) => {
    expect(() => parsePortableRecord(given)).toThrow(expect.objectContaining({ code: 'INVALID_BODY' }));
  });
});

it('a portable record keeps its ledger and its sessions', () => {
  const [lost] = portableRecord('key', GONE, 1).siblings;
  const given = portableRecord('key', GONE, 2, {
    ledger: [{ ...lost!, session: { [GONE]: 1 }, hiddenAtMs: 2, keepUntilMs: 3 }],
  });
  expect(toPortableRecord('default', 'key', parsePortableRecord(given), NO_COMPRESSION.decompress)).toEqual(given);
});
