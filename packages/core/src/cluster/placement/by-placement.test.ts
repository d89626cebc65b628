import { describe, expect, it, vi } from 'vitest';
import { filterByAnyPartition } from './by-placement.ts';
import type { Namespace } from './namespace.ts';
import { PARTITIONS } from './partition.ts';

type Kind = Pick<Namespace, 'mode' | 'placement' | 'movingFrom'>;

describe('the namespaces with some partition that passes a test', () => {
  it('are told apart by mode, placement and former placement', () => {
    const kinds: readonly Kind[] = [
      { mode: 'eventual', placement: { us: 1 } },
      { mode: 'strong', placement: { us: 1 } },
      { mode: 'eventual', placement: { us: 2 } },
      { mode: 'eventual', placement: { us: 1 }, movingFrom: 'all' },
    ];
    for (const wanted of kinds) {
      const found = filterByAnyPartition(kinds, (one, partition) => one === wanted && partition === PARTITIONS - 1);
      expect(found).toEqual([wanted]);
    }
  });

  it('are found in one pass over the partitions for each distinct placement', () => {
    const tenants = Array.from(
      { length: 20 },
      (_none, at): Kind => ({ mode: 'strong', placement: { us: 1 + (at % 2) } }),
    );
    const test = vi.fn(() => false);
    expect(filterByAnyPartition(tenants, test)).toEqual([]);
    expect(test).toHaveBeenCalledTimes(2 * PARTITIONS);
  });
});
