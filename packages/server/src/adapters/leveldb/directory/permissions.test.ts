import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { StoreName } from '@meridian/core/base/ids';
import { expect, it, onTestFinished } from 'vitest';
import { systemRandom } from '../../system/system-random.ts';
import { openEmbeddedStore } from '../open-store.ts';

it('keeps the rows of a new store from other users, although LevelDB lets all read its files', async () => {
  const path = mkdtempSync(join(tmpdir(), 'meridian-permissions-'));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  const store = await openEmbeddedStore({
    path,
    storeName: 'us-1' as StoreName,
    random: systemRandom,
    reserveBytes: 0,
  });
  await store.close();
  expect(statSync(join(path, 'leveldb')).mode & 0o777).toBe(0o700);
});
