import type { NodeName, Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { onAcceptor } from './durable-acceptor.testing.ts';

const US = 'us-1' as StoreName;
const EU = 'eu-1' as StoreName;
const FIRST = 'eu-1.bbbb' as StoreId;
const SECOND = 'eu-1.cccc' as StoreId;

describe('the ids by which a store knows the others', () => {
  it('are unknown at first, except its own', () =>
    onAcceptor(async ({ known, store }) => {
      expect(known.idOf(EU)).toBeUndefined();
      expect(known.idOf('mars-1' as StoreName)).toBeUndefined();
      expect(known.idOf(US)).toBe(store.id);
      await store.renewId();
      expect(known.idOf(US)).toBe(store.id);
    }));

  it('are kept over a restart, until a store sends a hello with a new id', () =>
    onAcceptor(async (acceptor) => {
      await acceptor.known.recordStoreId(FIRST);
      await acceptor.known.recordStoreId(SECOND);
      expect(acceptor.known.idOf(EU)).toBe(SECOND);
      const { known, peers } = acceptor.restarted();
      expect(known.idOf(EU)).toBe(SECOND);
      const peer = peers.get('eu-1' as NodeName);
      if (peer)
        peers.recordHello(peer, {
          kind: 'hello',
          storeName: EU,
          storeId: 'eu-1.dddd' as StoreId,
          sequence: 5 as Sequence,
          isBootstrapped: true,
          claims: [],
        });
      expect(known.idOf(EU)).toBe('eu-1.dddd');
    }));

  it('never go back to the id of a replaced store, whoever still uses it', () =>
    onAcceptor(async ({ known, peers, store }) => {
      const peer = peers.get('eu-1' as NodeName);
      if (!peer) throw new Error('eu-1 is no peer');
      const greeted = (id: StoreId) =>
        peers.recordHello(peer, {
          kind: 'hello',
          storeName: EU,
          storeId: id,
          sequence: 5 as Sequence,
          isBootstrapped: true,
          claims: [],
        });
      await known.recordStoreId(FIRST);
      greeted(FIRST);
      expect(known.idOf(EU)).toBe(FIRST);
      // Learned by another node of this store: this one receives nothing from eu-1 meanwhile.
      await store.setMetadataEntry(`known-store/${EU}`, SECOND);
      expect(known.idOf(EU)).toBe(SECOND);
      greeted('eu-1.dddd' as StoreId);
      expect(known.idOf(EU)).toBe('eu-1.dddd');
      greeted(FIRST);
      expect(known.idOf(EU)).toBe(SECOND);
    }));

  it('are on disk when they are learned, and are written once', () =>
    onAcceptor(async (acceptor) => {
      await acceptor.known.recordStoreId(FIRST);
      expect(acceptor.restarted().known.idOf(EU)).toBe(FIRST);
      const startedAtMs = acceptor.time.nowMs;
      await acceptor.known.recordStoreId(FIRST);
      expect(acceptor.time.nowMs).toBe(startedAtMs);
    }));

  it('are not learned if the disk fails', () =>
    onAcceptor(async (acceptor) => {
      acceptor.disk.isFull = true;
      await expect(acceptor.known.recordStoreId(FIRST)).rejects.toThrow();
      expect(acceptor.restarted().known.idOf(EU)).toBeUndefined();
    }));
});
