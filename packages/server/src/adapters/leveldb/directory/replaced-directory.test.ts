// @module-tag ci

import { randomBytes } from 'node:crypto';
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { allChanges, put, remove } from '../../../../../../test/conformance/store/moves.ts';
import { contentsOf } from '../../../../../../test/support/directory-contents.ts';
import { requireLinux } from '../../../../../../test/support/requirements.ts';
import type { Store } from '../../../ports/store.ts';
import { systemRandom } from '../../system/system-random.ts';
import { temporaryDirectory } from '../../temporary-directory.testing.ts';
import { withStore } from '../embedded-store.testing.ts';

/** `mount` hides the directory at `path`, and puts one with data in its place. */
async function lateVolume() {
  requireLinux('/proc, through which a store keeps to its directory');
  const top = temporaryDirectory();
  const [path, volume, hidden] = [join(top, 'store'), join(top, 'volume'), join(top, 'hidden')];
  for (const name of ['a', 'b']) await withStore(volume, (store) => put(store, name, 'on the volume'));
  const mount = (): void => {
    renameSync(path, hidden);
    renameSync(volume, path);
  };
  return { path, hidden, mount, contents: contentsOf(volume) };
}

describe('a store that has not noticed a replacement yet leaves the new directory alone', () => {
  it('while it flushes, compacts in the background, erases, reopens LevelDB and finishes an upgrade', async () => {
    const { path, hidden, mount, contents } = await lateVolume();
    const written = await withStore(path, async (store) => {
      mount();
      for (let at = 0; at < 60; at++) await put(store, `key-${at % 7}`, randomBytes(8_192).toString('hex'));
      await expect.poll(() => readFileSync(join(hidden, 'leveldb/rows/LOG'), 'utf8')).toContain('Compacted');
      await store.eraseRemoved?.();
      await store.requireVersion(16);
      return allChanges(store);
    });
    expect(contentsOf(path)).toEqual(contents);
    expect(await withStore(hidden, allChanges)).toEqual(written);
  });

  it('while it is being created', async () => {
    const { path, mount, contents } = await lateVolume();
    // The salt of the log is drawn just before its files are truncated.
    const uint32 = (): number => {
      mount();
      return 1;
    };
    const onReplaced = vi.fn();
    const random = { ...systemRandom, uint32 };
    await withStore(path, () => expect(onReplaced).toHaveBeenCalledOnce(), { random, onReplaced });
    expect(contentsOf(path)).toEqual(contents);
  });

  it('while it is being salvaged', async () => {
    const { path, mount, contents } = await lateVolume();
    await withStore(path, allChanges);
    rmSync(join(path, 'leveldb/commits-0.log'));
    await withStore(path, allChanges, { hasOtherStores: true, onSalvaging: mount });
    expect(contentsOf(path)).toEqual(contents);
  });
});

function replaceByCopy(path: string): void {
  renameSync(path, `${path}.old`);
  cpSync(`${path}.old`, path, { recursive: true });
}

function empty(path: string): void {
  for (const name of readdirSync(path)) rmSync(join(path, name));
}

describe('a store', () => {
  it.each([
    ['is replaced by its own copy', '.', replaceByCopy],
    ['has its tables replaced', 'leveldb/rows', replaceByCopy],
    ['has its log replaced', 'leveldb/commits-0.log', replaceByCopy],
    ['has its log deleted', 'leveldb/commits-1.log', rmSync],
    ['has the files of LevelDB deleted', 'leveldb/rows', empty],
  ])('notices without a request that it %s', async (_title, name, change) => {
    const [path, onReplaced] = [join(temporaryDirectory(), 'store'), vi.fn()];
    const use = async () => {
      change(join(path, name));
      await expect.poll(() => onReplaced).toHaveBeenCalledWith(expect.stringContaining(join(path, name)));
    };
    await withStore(path, use, { onReplaced });
  });

  it('checks its directory before the last flush', async () => {
    const { path, hidden, mount } = await lateVolume();
    const tables = () => readdirSync(join(hidden, 'leveldb/rows'));
    const onReplaced = vi.fn(tables);
    const before = await withStore(path, (store) => put(store, 'a', 'late').then(mount).then(tables), { onReplaced });
    expect(onReplaced).toHaveReturnedWith(before);
  });

  it('takes no symbolic link, salvage, erasure or finished upgrade for a replacement', async () => {
    const [path, onReplaced, onSalvaged] = [join(temporaryDirectory(), 'link'), vi.fn(), vi.fn()];
    symlinkSync(temporaryDirectory(), path);
    await withStore(path, (store) => put(store, 'a', 'value'), { onReplaced });
    rmSync(join(path, 'leveldb/commits-0.log'));
    const use = async (store: Store) => {
      await remove(store, 'a');
      await store.eraseRemoved?.();
      await store.requireVersion(16);
    };
    await withStore(path, use, { hasOtherStores: true, onReplaced, onSalvaged });
    expect(onSalvaged).toHaveBeenCalledWith(expect.objectContaining({ folder: join(path, 'leveldb-damaged') }));
    expect(onReplaced).not.toHaveBeenCalled();
  });
});
