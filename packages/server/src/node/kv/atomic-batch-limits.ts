import { utf8BytesOf } from '@meridian/core/base/texts';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { TRANSACTION_KEYS_MAX, TRANSACTION_NAME_BYTES_MAX } from '@meridian/core/consensus/transactions/transaction';
import type { RequestOptions } from '../service/request.ts';
import { LARGE_STEP_KEYS_MAX, NotAtomic, STEP_BYTES_MAX, STEP_KEYS_MAX } from '../service/several-keys.ts';
import type { Catalog } from '../store/catalog.ts';

/** @throws NotAtomic if these keys cannot be used in one step */
export function ensureAtomic(
  catalog: Catalog,
  namespace: Namespace,
  keys: readonly string[],
  { isLargeStep }: RequestOptions,
): void {
  if (namespace.mode === 'strong') {
    const fits =
      keys.length <= TRANSACTION_KEYS_MAX &&
      keys.reduce((sum, key) => sum + utf8BytesOf(key).length, 0) <= TRANSACTION_NAME_BYTES_MAX;
    if (fits) return;
    throw new NotAtomic(
      'size',
      `In a strong namespace, one step may use at most ${TRANSACTION_KEYS_MAX} keys, whose names have at most ${TRANSACTION_NAME_BYTES_MAX} bytes together. Nothing was done.`,
    );
  }
  const keysMax = isLargeStep ? LARGE_STEP_KEYS_MAX : STEP_KEYS_MAX;
  if (keys.length > keysMax) throw new NotAtomic('size', `One step may use at most ${keysMax} keys. Nothing was done.`);
  if (catalog.areReplicasHere(namespace, keys)) return;
  throw new NotAtomic(
    'placement',
    `In an eventual namespace, several keys can be used in one step only if the store of this node holds them all, and it does not. Nothing was done. Use a strong namespace, or give "${namespace.name}" a replica on each store of this region.`,
  );
}

/**
 * Returns a function that is told how many bytes a step has read so far, and passes that on to the caller's `onDecompress`. It throws
 * NotAtomic beyond `STEP_BYTES_MAX`.
 */
export function countingReads({ onDecompress }: RequestOptions): (bytes: number) => void {
  return (bytes) => {
    if (bytes > STEP_BYTES_MAX)
      throw new NotAtomic('size', `One step may read at most ${STEP_BYTES_MAX} bytes. Nothing was done.`);
    onDecompress?.(bytes);
  };
}
