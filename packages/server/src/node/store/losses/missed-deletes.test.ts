import type { Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { onStore } from '../store.testing.ts';
import { MissedDeletes } from './missed-deletes.ts';

const [EU, AP] = ['eu', 'ap'] as [StoreName, StoreName];
const upTo = (sequence: number) => new Map([['us.a' as StoreId, sequence as Sequence]]);

it.each([
  ['ends its role as a witness', [EU, AP], 5, [AP]],
  ['does not count if it became a witness meanwhile', [AP], 5, [AP, EU]],
  ['does not count if more writes came into doubt meanwhile', [EU, AP], 6, [EU, AP]],
])('a comparison with a store %s', (_name, atStart, sequence, witnesses) =>
  onStore(async ({ store }) => {
    const missed = new MissedDeletes(store);
    await missed.addWitnesses(atStart, upTo(5));
    const before = missed.state;
    await missed.addWitnesses([EU], upTo(sequence));
    await missed.removeWitness(EU, before);
    expect(missed.witnesses()).toEqual(witnesses);
    expect(missed.possiblyDeletedWrites(EU)).toEqual(witnesses.includes(EU) ? upTo(sequence) : new Map());
  }),
);
