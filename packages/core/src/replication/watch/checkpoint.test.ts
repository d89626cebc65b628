import { describe, expect, it } from 'vitest';
import { type NamespaceId, NO_SEQUENCE, type Sequence, type StoreId, type StoreName } from '../../base/ids.ts';
import { type Checkpoint, cursorActionFor, type WatchView } from './checkpoint.ts';

const [US, EU, AP] = ['us-1.a', 'eu-1.a', 'ap-1.a'] as [StoreId, StoreId, StoreId];
const basis = {
  namespace: 'default.1' as NamespaceId,
  isLww: false,
  clusterFileFingerprint: 1,
  epoch: 8,
  ids: [US, EU, AP],
};
const offset = {
  sequence: 50 as Sequence,
  timeMs: 1_000,
  expiredUpTo: NO_SEQUENCE,
  untracedRemovalTimeSum: 0,
  initialScanFrom: null,
};
const sequences = new Map([
  [US, 50 as Sequence],
  [EU, 30 as Sequence],
]);
const checkpoint: Checkpoint = {
  ...basis,
  assignmentHash: 1,
  offsets: new Map([[US, offset]]),
  watermark: { sequences, epoch: 8 },
};
const inUs: WatchView = {
  ...basis,
  assignmentHash: 1,
  sources: [US],
  minEpochToKeepOffsets: 0,
  minEpochToMove: 0,
  isIncomplete: () => false,
  membershipStatusOf: () => 'present',
};
const inEu: WatchView = { ...inUs, assignmentHash: 2, sources: [EU] };

describe('a watcher with a cursor', () => {
  it('goes on at its offsets with the same sources', () => {
    expect(cursorActionFor(checkpoint, inUs)).toEqual({ kind: 'stays', checkpoint });
  });

  it('begins at the watermark in other sources, and has no watermark then', () => {
    const offsets = new Map([[EU, { ...offset, sequence: 30, untracedRemovalTimeSum: null }]]);
    const moved = { ...checkpoint, assignmentHash: 2, offsets, watermark: undefined };
    expect(cursorActionFor(checkpoint, inEu)).toEqual({ kind: 'moves', checkpoint: moved });
  });

  it.each<[string, string, WatchView]>([
    ['its watermark lacks the new source', 'no-cut', { ...inEu, sources: [AP] }],
    ['its watermark is older than the layout', 'layout', { ...inEu, minEpochToMove: 9 }],
    ['any store has a new disk', 'disk', { ...inUs, ids: [US, EU, 'ap-1.b' as StoreId] }],
    ['any store was retired', 'disk', { ...inUs, membershipStatusOf: (id) => (id === AP ? 'retired' : 'present') }],
    ['the namespace was created anew', 'namespace', { ...inUs, namespace: 'default.2' as NamespaceId }],
    ['conflicts are shown in another way', 'namespace', { ...inUs, isLww: true }],
  ])('is reset if %s', (_why, reason, view) => {
    expect(cursorActionFor(checkpoint, view)).toEqual({ kind: 'reset', reason });
  });
});

it('another cluster file resets a watcher only until the layout has been changed online', () => {
  const steps = [0, 8].map((epoch) =>
    cursorActionFor({ ...checkpoint, epoch }, { ...inUs, epoch, clusterFileFingerprint: 2 }),
  );
  expect(steps.map(({ kind }) => kind)).toEqual(['reset', 'stays']);
});

describe('a watcher of one partition', () => {
  const focus = { replicas: ['us-1', 'eu-1'] as StoreName[], fullAssignmentHash: 7 };

  it('goes on at its offset with a cursor that has the sources of all partitions', () => {
    const whole = { ...checkpoint, assignmentHash: 7, offsets: new Map([...checkpoint.offsets, [AP, offset]]) };
    expect(cursorActionFor(whole, inUs, focus)).toEqual({ kind: 'stays', checkpoint });
    expect(cursorActionFor({ ...whole, assignmentHash: 8 }, inUs, focus).kind).toBe('moves');
  });

  it('is reset by a new disk only if that store may have held its keys', () => {
    const ids = [US, EU, 'ap-1.b' as StoreId];
    expect(cursorActionFor(checkpoint, { ...inUs, ids }, focus)).toEqual({
      kind: 'stays',
      checkpoint: { ...checkpoint, ids },
    });
    expect(cursorActionFor(checkpoint, { ...inUs, ids, epoch: 15 }, focus).kind).toBe('reset');
    expect(cursorActionFor(checkpoint, { ...inUs, ids: [US, 'eu-1.b' as StoreId, AP] }, focus).kind).toBe('reset');
  });
});

it.each<[string, WatchView]>([
  ['it has no offset in a source', { ...inUs, sources: [US, EU] }],
  ['its sources may have had other keys meanwhile', { ...inUs, minEpochToKeepOffsets: 9 }],
])('a watcher with the same assignment moves if %s', (_why, view) => {
  expect(cursorActionFor(checkpoint, view).kind).toBe('moves');
});

it.each([
  ['present', [US, EU, AP]],
  ['left', [US, EU]],
] as const)('a cursor keeps a store that the node does not list only until it has left (%s)', (standing, ids) => {
  const view: WatchView = { ...inUs, ids: [US, EU], membershipStatusOf: (id) => (id === AP ? standing : 'present') };
  expect(cursorActionFor(checkpoint, view)).toMatchObject({ checkpoint: { ids } });
});
