import type { StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { MISMATCH_METADATA } from '../../ports/store.ts';
import type { CommitChanges } from '../commit-batch.ts';
import { doMarkersDiffer, nextMarker, TRANSACTIONS_PER_MARKER } from './records-marker.ts';
import type { SharedState } from './shared-database.ts';

const ID = 'us.b' as StoreId;

it.each([
  ['an emptied table', 'us.b 7', null, true],
  ['an older table', 'us.b 7', 'us.b 3', true],
  ['a table from before the current id', 'us.b 7', 'us.a 3', true],
  ['a whole database', 'us.b 7', 'us.b 7', false],
  ['a database that only 0.10.0 has written', null, null, false],
  ['an emptied table that 0.10.0 has refilled under a new id', 'us.a 7', null, false],
])('%s: %s and %s differ: %s', (_case, inState, inRecords, expected) => {
  expect(doMarkersDiffer(ID, { inState, inRecords })).toBe(expected);
});

it.each([
  ['an ordinary write', 'us.b 7', 'us.b 7', 1, 0, undefined],
  ['a removal', 'us.b 7', 'us.b 7', 1, 1, 'us.b new'],
  ['enough transactions', 'us.b 7', 'us.b 7', TRANSACTIONS_PER_MARKER, 0, 'us.b new'],
  ['a new id', 'us.a 7', 'us.a 7', 1, 0, 'us.b new'],
  ['an upgrade from 0.10.0', null, null, 1, 0, 'us.b new'],
  ['the end of a mismatch', 'us.a 7', null, 1, 0, 'us.b new'],
  ['a mismatch', 'us.b 7', null, 1, 0, undefined],
])('the marker after %s', (what, inState, inRecords, version, removals, expected) => {
  const notes = new Map(what === 'a mismatch' ? [[MISMATCH_METADATA, ID]] : []) as SharedState['notes'];
  const after = { id: ID, version, transaction: 'new', notes } as SharedState;
  const changes = { removed: { length: removals } } as CommitChanges;
  expect(nextMarker({ inState, inRecords }, after, changes)).toBe(expected);
});
