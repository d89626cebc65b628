// Checks the size and placement limits of an atomic multi-key operation (a *step*).

import { recordKey } from '@meridian/core/base/ids';
import { STEP_KEYS_MAX } from '@meridian/core/base/request-limits';
import { utf8BytesOf } from '@meridian/core/base/texts';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { TRANSACTION_KEYS_MAX, TRANSACTION_NAME_BYTES_MAX } from '@meridian/core/consensus/transactions/transaction';
import { type DeciderContext, haveSameDecider } from '../eventual/deciders.ts';
import type { RequestOptions } from '../service/request.ts';
import { checkStepBytesLimit, NotAtomic } from '../service/several-keys.ts';

/** Whether these distinct keys fit in one transaction, by count and by total name length. */
export function fitsIntoTransaction(keys: readonly string[]): boolean {
  return (
    keys.length <= TRANSACTION_KEYS_MAX &&
    keys.reduce((sum, key) => sum + utf8BytesOf(key).length, 0) <= TRANSACTION_NAME_BYTES_MAX
  );
}

/** @throws NotAtomic if these keys cannot be used in one atomic operation */
export function ensureAtomicLimits(context: DeciderContext, namespace: Namespace, keys: readonly string[]): void {
  if (namespace.mode === 'strong') {
    if (fitsIntoTransaction(keys)) return;
    throw new NotAtomic(
      'size',
      `In a strong namespace, one atomic operation may use at most ${TRANSACTION_KEYS_MAX} keys, whose names have at most ${TRANSACTION_NAME_BYTES_MAX} bytes together. Nothing was done.`,
    );
  }
  if (keys.length > STEP_KEYS_MAX)
    throw new NotAtomic('size', `One atomic operation may use at most ${STEP_KEYS_MAX} keys. Nothing was done.`);
  const { catalog } = context;
  // If this store alone holds the whole namespace in this region, any keys can be used together.
  if (catalog.isSoleRegionalReplicaOf(namespace)) return;
  const recordKeys = keys.map((key) => recordKey(namespace.id, key));
  // In an eventual namespace, one store must apply the whole operation. So all keys need the same *decider*: the
  // replica in this region that runs a key's read-modify-writes.
  if (haveSameDecider(context, recordKeys)) return;
  const remedy =
    namespace.partitionBy === 'tag'
      ? 'Give them the same hash tag, as in "{cart7}.items" and "{cart7}.total", or use'
      : 'This namespace ignores hash tags. Use a new namespace (where keys with the same {tag} stay together),';
  throw new NotAtomic(
    'placement',
    `These keys are on different stores, so they cannot be used in one atomic operation. Nothing was done. ${remedy} a strong namespace, or one that was created with partitionBy "namespace".`,
  );
}

/**
 * Returns a callback that receives the number of bytes that an atomic operation has read so far, and throws NotAtomic
 * if that is too many. Otherwise it passes the number to `onDecompress`, the caller's own check of a read's size.
 */
export function createReadBytesGuard({ onDecompress }: RequestOptions): (bytes: number) => void {
  return (bytes) => {
    checkStepBytesLimit(bytes);
    onDecompress?.(bytes);
  };
}
