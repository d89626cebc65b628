import type { StoreId } from '@meridian/core/base/ids';
import type { LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { segmentPrefixFor } from '@meridian/core/protocol/backup-names';
import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { StoreCopy } from '../merge/store-copy.ts';
import { findForkedCopies, findRemovedStoreCopies, findRetiredCopies } from './chosen-copies.ts';

const copyOf = (store: string, more: object = {}, atMs = 30) =>
  stub<StoreCopy>({
    point: { store, id: `${store}.a`, atMs },
    isComplete: true,
    layout: { running: { epoch: 2 } },
    ...more,
  });
const [US, EU] = [copyOf('us'), copyOf('eu')];

it('leaves out a retired store, unless the backup has no other', () => {
  const layout = stub<LayoutDefinition>({ retired: [{ store: 'eu' }] });
  expect([findRetiredCopies([US, EU], layout), findRetiredCopies([EU], layout)]).toEqual([[EU], []]);
});

it.each([
  ['stable', {}, [EU]],
  ['cleaning', {}, []],
  ['stable', { isComplete: false }, []],
  ['stable', { layout: { running: { epoch: 1 } } }, []],
] as const)('leaves out a store that has left only once its successor was copied: %s, %j', (phase, more, departed) => {
  const layout = stub<LayoutDefinition>({ regions: [{ stores: [{ name: 'us' }] }], running: { phase, epoch: 2 } });
  expect(findRemovedStoreCopies([copyOf('us', more), EU], layout)).toEqual(departed);
});

it.each([
  ['another store was copied before', 1, copyOf('eu', { summary: {} }, 9), 20],
  ['another store was copied since', 0, copyOf('eu', { summary: {} }, 10), 20],
  ['the older copy is its own', 0, copyOf('us', { summary: {} }, 9), 20],
  ['the older copy is of release 0.6.0', 0, copyOf('eu', {}, 9), 20],
  ['that came after the restored copy', 0, copyOf('eu', { summary: {} }, 9), 21],
])('if a disk was rolled back and %s, %i copies are in doubt', (_case, count, other, forkMs) => {
  const forked = copyOf('us', { beganAtMs: 20, firstSummary: { start: { atMs: 10 } } });
  const sidecars = new Set([`${segmentPrefixFor('us.a' as StoreId)}${forkMs}.0/forked`]);
  expect(findForkedCopies([forked, other], { segments: [], packed: [], sidecars })).toHaveLength(count);
});

it.each([
  [9, 1],
  [10, 0],
])('takes no date from a clock that was ahead: beside a copy of %i, %i copies are in doubt', (otherMs, count) => {
  const point = { store: 'us', id: 'us.a', atMs: 30, segments: [{ atMs: 900 }, { atMs: 10 }, { atMs: 30 }] };
  const forked = copyOf('us', { point, beganAtMs: 900, firstSummary: { start: { atMs: 899 } } });
  const sidecars = new Set([`${segmentPrefixFor('us.a' as StoreId)}900.0/forked`]);
  const copies = [forked, copyOf('eu', { summary: {} }, otherMs)];
  expect(findForkedCopies(copies, { segments: [], packed: [], sidecars })).toHaveLength(count);
});
