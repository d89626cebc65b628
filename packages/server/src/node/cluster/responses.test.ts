import type { MeridianError } from '@meridian/core/base/errors';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import { expect, it } from 'vitest';
import { onCluster, optionsOf } from '../cluster.testing.ts';

it('returns the details of a forwarded error, even if its key is too long for them as JSON', () =>
  onCluster({ us: 1, eu: 1 }, async (cluster) => {
    const key = '\x01'.repeat(1_024);
    const { namespaces, keyValues } = cluster.node('eu-1').service;
    await namespaces.put('shop', { placement: { us: 1 } as Placement }, optionsOf());
    await cluster.put('eu-1', key, 'text', { in: 'shop' });
    const increment = keyValues.edit('shop', key, { kind: 'increment', by: 1 }, optionsOf());
    expect(await increment.catch(({ code, figures }: MeridianError) => [code, figures])).toEqual([
      'WRONG_TYPE',
      { key },
    ]);
  }));
