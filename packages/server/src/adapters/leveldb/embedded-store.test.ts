import { cpSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { allChanges, ORIGIN, position, put, remove } from '../../../../../test/conformance/store/moves.ts';
import { filesWith } from '../../../../../test/support/files-below.ts';
import { StoreFullError } from '../../ports/store.ts';
import { temporaryDirectory } from '../temporary-directory.testing.ts';
import { DiskSpace, FREE_BYTES_TO_OPEN_MIN } from './directory/disk-space.ts';
import { withStore } from './embedded-store.testing.ts';
import { HEAD_KEY, NEWEST_FORMAT } from './stored-form.ts';

afterEach(() => vi.restoreAllMocks());

describe('an embedded store', () => {
  it('has after a crash all that was only in its log', async () => {
    const [path, crashed] = [temporaryDirectory(), temporaryDirectory()];
    await withStore(path, (store) => Promise.all([put(store, 'changed', 'old'), put(store, 'removed', 'old')]));
    const positions = new Map([[ORIGIN, position(5, 4)]]);
    await withStore(path, async (store) => {
      await Promise.all([
        put(store, 'changed', 'new'),
        remove(store, 'removed'),
        store.setMetadataEntry('note', 'text'),
      ]);
      await store.update([], () => ({ writes: [], positions, result: null }));
      cpSync(path, crashed, { recursive: true });
    });
    await withStore(crashed, async (store) => {
      expect(await allChanges(store)).toEqual(['changed=new@3']);
      expect([store.positions, store.metadataEntry('note'), (await store.metrics()).records]).toEqual([
        positions,
        'text',
        1,
      ]);
    });
  });

  it('erases the key and the value of a removed record from all its files', async () => {
    // It repeats nothing, so compression leaves it readable.
    const [path, secret] = [temporaryDirectory(), 'Zq8#xW2!kV5%'];
    // Later commits overwrite only the beginning of the log.
    const value = secret.padStart(8_000);
    await withStore(path, (store) => Promise.all([put(store, 'kept', 'value'), put(store, secret, value)]));
    expect(filesWith(secret, path)).not.toEqual([]);
    await withStore(path, async (store) => {
      await remove(store, secret);
      await store.eraseRemoved?.();
      expect(await allChanges(store)).toEqual(['kept=value@1']);
    });
    expect(filesWith(secret, path)).toEqual([]);
    // LevelDB's messages about the compactions of a larger store name keys.
    expect(readdirSync(join(path, 'leveldb', 'rows'))).not.toContain('LOG.old');
  });

  it('uses the reserve of its disk only for removals, also if they come together with writes', async () => {
    const reserveBytes = 64 * FREE_BYTES_TO_OPEN_MIN;
    const bytesFree = vi.spyOn(DiskSpace.prototype, 'bytesFree').mockReturnValue(2 * reserveBytes);
    await withStore(
      temporaryDirectory(),
      async (store) => {
        await Promise.all([put(store, 'a', 'old'), put(store, 'b', 'old')]);
        expect(store.isShortOfSpace?.()).toBe(false);
        bytesFree.mockReturnValue(reserveBytes);
        expect(store.isShortOfSpace?.()).toBe(true);
        await Promise.all([expect(put(store, 'c', 'new')).rejects.toThrow(StoreFullError), remove(store, 'a')]);
        bytesFree.mockReturnValue(FREE_BYTES_TO_OPEN_MIN - 1);
        await expect(remove(store, 'b')).rejects.toThrow(StoreFullError);
        expect(await allChanges(store)).toEqual(['b=old@2']);
      },
      { reserveBytes },
    );
  });

  it('does not open on a full disk', async () => {
    vi.spyOn(DiskSpace.prototype, 'bytesFree').mockReturnValue(FREE_BYTES_TO_OPEN_MIN - 1);
    await expect(withStore(temporaryDirectory(), allChanges)).rejects.toThrow('too few to open a store');
  });

  it('does not open in the format of a later release', async () => {
    const path = temporaryDirectory();
    await withStore(path, allChanges);
    const level = new ClassicLevel<string, object>(join(path, 'leveldb', 'rows'), { valueEncoding: 'json' });
    await level.put(HEAD_KEY, { ...(await level.get(HEAD_KEY)), format: NEWEST_FORMAT + 1 });
    await level.close();
    await expect(withStore(path, allChanges)).rejects.toMatchObject({ problem: 'UNKNOWN_FORMAT' });
  });
});
