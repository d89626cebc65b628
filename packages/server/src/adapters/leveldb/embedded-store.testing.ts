import type { StoreName } from '@meridian/core/base/ids';
import type { Store } from '../../ports/store.ts';
import { systemRandom } from '../system/system-random.ts';
import type { EmbeddedStoreOptions } from './embedded-store.ts';
import { openEmbeddedStore } from './open-store.ts';

export const SMALL_LOG = { rowsMax: 1_000, segmentBytes: 16 * 1024 };
const MEBIBYTE = 1024 * 1024;
const SIZES = { cacheBytes: MEBIBYTE, bufferBytes: MEBIBYTE, fileBytes: MEBIBYTE, rowCacheBytes: MEBIBYTE };

/** Opens the store `us-1` with a small log and small caches, lets `use` work with it, and closes it. */
export async function withStore<Result>(
  path: string,
  use: (store: Store) => Result | Promise<Result>,
  more: Partial<EmbeddedStoreOptions> = {},
): Promise<Result> {
  const usual = {
    storeName: 'us-1' as StoreName,
    random: systemRandom,
    reserveBytes: 0,
    limits: SMALL_LOG,
    sizes: SIZES,
  };
  const store = await openEmbeddedStore({ path, ...usual, ...more });
  try {
    return await use(store);
  } finally {
    await store.close();
  }
}
