import { storeNameOf } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import { describe, expect, it } from 'vitest';
import { allChanges, failureOf, key, ORIGIN, position, put, remove, text } from './moves.ts';
import { STORE_NAME, type StoreCapabilities, type StoreUnderTest } from './subject.ts';

/** What a store keeps when it is reopened. */
export function describeOpening(subject: StoreUnderTest, capabilities: StoreCapabilities): void {
  describe('reopening', () => {
    it('is new and empty only the first time, and has its store name in its id', async () => {
      expect(subject.store.isNew).toBe(true);
      expect(subject.store.sequence).toBe(0);
      expect(storeNameOf(subject.store.id)).toBe(STORE_NAME);
      expect(subject.store.positions.size).toBe(0);
      const { id } = subject.store;
      await subject.reopen();
      expect(subject.store.isNew).toBe(false);
      expect(subject.store.id).toBe(id);
    });

    it('keeps records, sequence, positions and metadata', async () => {
      await put(subject.store, 'a', '1');
      await put(subject.store, 'b', '2');
      await put(subject.store, 'a', '3');
      await remove(subject.store, 'b');
      await subject.store.setMetadataEntry('layout', '{"version":7}');
      await subject.store.update([], () => ({
        writes: [],
        positions: new Map([[ORIGIN, position(9, 4, true)]]),
        result: null,
      }));
      await subject.reopen();
      expect(await allChanges(subject.store)).toEqual(['a=3@3']);
      expect(text(await subject.store.get(key('a')))).toBe('3');
      expect(await subject.store.get(key('b'))).toBeUndefined();
      expect(subject.store.sequence).toBe(3);
      expect(subject.store.metadataEntry('layout')).toBe('{"version":7}');
      expect([...subject.store.positions]).toEqual([[ORIGIN, position(9, 4, true)]]);
    });

    it('works as before after it was closed to earlier versions during writes', async () => {
      const before = Array.from({ length: 20 }, (_, at) => put(subject.store, `before-${at}`, String(at)));
      await Promise.all([
        ...before,
        subject.store.requireVersion(PROTOCOL_VERSION),
        subject.store.requireVersion(PROTOCOL_VERSION),
      ]);
      await put(subject.store, 'after', '1');
      await subject.reopen();
      await subject.store.requireVersion(PROTOCOL_VERSION);
      await subject.store.requireVersion(PROTOCOL_VERSION_MIN);
      await put(subject.store, 'after', '2');
      await subject.reopen();
      expect(subject.store.sequence).toBe(22);
      expect(await allChanges(subject.store)).toHaveLength(21);
    });

    it('never reuses a sequence', async () => {
      const first = await put(subject.store, 'a', '1');
      await remove(subject.store, 'a');
      await subject.reopen();
      expect(await put(subject.store, 'a', '1')).toBe(first + 1);
    });

    if (capabilities.isExclusive) {
      it('rejects a second opening at the same time', async () => {
        expect(await failureOf(subject.medium.open())).toMatchObject({ name: 'StoreOpenError', problem: 'IN_USE' });
        expect(await put(subject.store, 'a', 'still works')).toBe(1);
      });
    }
  });
}
