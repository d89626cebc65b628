import { describe, expect, it } from 'vitest';
import { type NamespaceId, NO_SEQUENCE, type Sequence, type StoreId, type StoreName } from '../../base/ids.ts';
import { type Checkpoint, cursorActionFor, type View } from './checkpoint.ts';

const [US, EU, AP] = ['us-1.a', 'eu-1.a', 'ap-1.a'] as [StoreId, StoreId, StoreId];
const basis = { namespace: 'default.1' as NamespaceId, isLww: false, file: 1, epoch: 8, ids: [US, EU, AP] };
const offset = { sequence: 50 as Sequence, timeMs: 1_000, expiredUpTo: NO_SEQUENCE, untraced: 0, walkFrom: null };
const sequences = new Map([
  [US, 50 as Sequence],
  [EU, 30 as Sequence],
]);
const checkpoint: Checkpoint = {
  ...basis,
  assignment: 1,
  offsets: new Map([[US, offset]]),
  watermark: { sequences, epoch: 8 },
};
const inUs: View = {
  ...basis,
  assignment: 1,
  sources: [US],
  staysFromEpoch: 0,
  movesFromEpoch: 0,
  standingOf: () => 'present',
};
const inEu: View = { ...inUs, assignment: 2, sources: [EU] };

describe('a watcher with a cursor', () => {
  it('goes on at its offsets with the same sources', () => {
    expect(cursorActionFor(checkpoint, inUs)).toEqual({ kind: 'stays', checkpoint });
  });

  it('begins at the watermark in other sources, and has no watermark then', () => {
    const offsets = new Map([[EU, { ...offset, sequence: 30, untraced: null }]]);
    const moved = { ...checkpoint, assignment: 2, offsets, watermark: undefined };
    expect(cursorActionFor(checkpoint, inEu)).toEqual({ kind: 'moves', checkpoint: moved });
  });

  it.each<[string, string, View]>([
    ['its watermark lacks the new source', 'no-cut', { ...inEu, sources: [AP] }],
    ['its watermark is older than the layout', 'layout', { ...inEu, movesFromEpoch: 9 }],
    ['any store has a new disk', 'disk', { ...inUs, ids: [US, EU, 'ap-1.b' as StoreId] }],
    ['any store was retired', 'disk', { ...inUs, standingOf: (id) => (id === AP ? 'retired' : 'present') }],
    ['the namespace was created anew', 'namespace', { ...inUs, namespace: 'default.2' as NamespaceId }],
    ['conflicts are shown in another way', 'namespace', { ...inUs, isLww: true }],
  ])('is reset if %s', (_why, reason, view) => {
    expect(cursorActionFor(checkpoint, view)).toEqual({ kind: 'reset', reason });
  });
});

it('another cluster file resets a watcher only until the layout has been changed online', () => {
  const steps = [0, 8].map((epoch) => cursorActionFor({ ...checkpoint, epoch }, { ...inUs, epoch, file: 2 }));
  expect(steps.map(({ kind }) => kind)).toEqual(['reset', 'stays']);
});

describe('a watcher of one partition', () => {
  const focus = { replicas: ['us-1', 'eu-1'] as StoreName[], wholeAssignment: 7 };

  it('goes on at its offset with a cursor that has the sources of all partitions', () => {
    const whole = { ...checkpoint, assignment: 7, offsets: new Map([...checkpoint.offsets, [AP, offset]]) };
    expect(cursorActionFor(whole, inUs, focus)).toEqual({ kind: 'stays', checkpoint });
    expect(cursorActionFor({ ...whole, assignment: 8 }, inUs, focus).kind).toBe('moves');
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

it.each<[string, View]>([
  ['it has no offset in a source', { ...inUs, sources: [US, EU] }],
  ['its sources may have had other keys meanwhile', { ...inUs, staysFromEpoch: 9 }],
])('a watcher with the same assignment moves if %s', (_why, view) => {
  expect(cursorActionFor(checkpoint, view).kind).toBe('moves');
});

it.each([
  ['present', [US, EU, AP]],
  ['left', [US, EU]],
] as const)('a cursor keeps a store that the node does not list only until it has left (%s)', (standing, ids) => {
  const view: View = { ...inUs, ids: [US, EU], standingOf: (id) => (id === AP ? standing : 'present') };
  expect(cursorActionFor(checkpoint, view)).toMatchObject({ checkpoint: { ids } });
});
