import { storeNameOf } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { bytes, key, ORIGIN, position, put, remove } from './moves.ts';
import { STORE_NAME, type StoreUnderTest } from './subject.ts';

/** The id, positions, metadata and stats of a store. */
export function describeIdentity(subject: StoreUnderTest): void {
  describe('its identity', () => {
    it('renews its id, continues its sequences, and keeps a claim for the old id', async () => {
      await put(subject.store, 'a', '1');
      await put(subject.store, 'b', '2');
      const old = subject.store.id;
      const [, after] = await Promise.all([
        subject.store.renewId(),
        subject.store.update([key('a')], (view) => ({
          writes: [{ key: key('a'), record: bytes('3') }],
          result: { store: view.store, nextSequence: view.nextSequence, applied: new Map(view.claims) },
        })),
      ]);
      expect(subject.store.id).not.toBe(old);
      expect(storeNameOf(subject.store.id)).toBe(STORE_NAME);
      expect(after.store).toBe(subject.store.id);
      expect(after.nextSequence).toBe(3);
      expect(after.applied).toEqual(
        new Map([
          [old, 2],
          [subject.store.id, 2],
        ]),
      );
      const { id } = subject.store;
      await subject.reopen();
      expect([subject.store.id, subject.store.isNew, subject.store.sequence]).toEqual([id, false, 3]);
      expect(subject.store.positions.get(old)?.applied).toBe(2);
    });

    it('forgets positions permanently', async () => {
      await subject.store.update([], () => ({
        writes: [],
        positions: new Map([[ORIGIN, position(3, 3)]]),
        result: null,
      }));
      await subject.store.forgetPositions();
      expect(subject.store.positions.size).toBe(0);
      await subject.reopen();
      expect(subject.store.positions.size).toBe(0);
    });

    it('keeps the last text of each metadata entry', async () => {
      expect(subject.store.metadataEntry('a')).toBeUndefined();
      await Promise.all([
        subject.store.setMetadataEntry('a', '1'),
        subject.store.setMetadataEntry('b', '\u{1f600}'),
        subject.store.setMetadataEntry('a', '2'),
      ]);
      await subject.reopen();
      expect([subject.store.metadataEntry('a'), subject.store.metadataEntry('b')]).toEqual(['2', '\u{1f600}']);
    });

    it('counts records, not writes', async () => {
      for (const name of ['a', 'b', 'a']) await put(subject.store, name, name);
      await remove(subject.store, 'b');
      const figures = await subject.store.metrics();
      expect(figures.records).toBe(1);
      expect(figures.bytesUsed).toBeGreaterThan(0);
      expect(figures.bytesFree ?? 1).toBeGreaterThan(0);
    });
  });
}
