import { STEP_KEYS_MAX } from '@meridian/core/base/request-limits';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { TRANSACTION_KEYS_MAX, TRANSACTION_NAME_BYTES_MAX } from '@meridian/core/consensus/transactions/transaction';
import { expect, it, vi } from 'vitest';
import { optionsOf } from '../cluster.testing.ts';
import { NotAtomic, STEP_BYTES_MAX } from '../service/several-keys.ts';
import { createReadBytesGuard, ensureAtomicLimits } from './atomic-batch-limits.ts';

const keysOf = (count: number) => Array<string>(count).fill('k');

it.each([
  ['keys in a strong namespace', 'strong', keysOf(TRANSACTION_KEYS_MAX)],
  ['bytes of keys in a strong namespace', 'strong', ['é'.repeat(TRANSACTION_NAME_BYTES_MAX / 2)]],
  ['keys in an eventual namespace', 'eventual', keysOf(STEP_KEYS_MAX)],
])('allows the most %s, and not one more', (_what, mode, most) => {
  const context = { catalog: { isSoleRegionalReplicaOf: () => true } };
  const using = (keys: string[]) => () => ensureAtomicLimits(context as never, { mode } as Namespace, keys);
  expect(using(most)).not.toThrow();
  expect(using([...most, 'k'])).toThrow(NotAtomic);
});

it('tells the caller what a step has read, and ends one that reads too much', () => {
  const onDecompress = vi.fn();
  const onRead = createReadBytesGuard(optionsOf({ onDecompress }));
  onRead(STEP_BYTES_MAX);
  expect(() => onRead(STEP_BYTES_MAX + 1)).toThrow(NotAtomic);
  expect(onDecompress.mock.calls).toEqual([[STEP_BYTES_MAX]]);
});
