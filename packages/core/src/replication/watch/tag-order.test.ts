import { expect, it } from 'vitest';
import type { Sequence, StoreId } from '../../base/ids.ts';
import { writesInTag } from './tag-order.ts';

it('names the same writes in the same way, in whatever order they were merged', () => {
  const writes = Object.entries({ 'us-1.aaaa': 1, 'eu-1.bbbb': 36 }) as [StoreId, Sequence][];
  for (const order of [writes, writes.toReversed()])
    expect(writesInTag({ vector: new Map(order) })).toBe('bbbb10~aaaa1~');
});
