import type { StoreId } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { expect, it, vi } from 'vitest';
import type { Clock } from '../../ports/clock.ts';
import { WELL } from '../cluster/grade.ts';
import { Deadline, type RunningRequest } from '../runtime/deadline.ts';
import { storedKey, stub } from '../store/context.testing.ts';
import type { KeyAccess } from '../store/writes/next-record.ts';
import { ReadBeforeWrite } from './read-before-write.ts';

const RECORD = record([sibling(dot('us.a', 1))]);
const LOST = { hasOwn: true, isHere: false, isAtPeer: true, isRemovedMeanwhile: false };

it.each<[string, Partial<typeof LOST>, string[]]>([
  ['fetches a key that it lacks, if it has lost rows', {}, ['asked', 'merged']],
  ['asks no replica if it has lost no rows', { hasOwn: false }, []],
  ['asks no replica for a key that it has', { isHere: true }, []],
  ['merges nothing if the replica lacks the key too', { isAtPeer: false }, ['asked']],
  ['does not bring back a key that was removed during the read', { isRemovedMeanwhile: true }, ['asked', 'asked']],
])('before a write, a store %s', async (_name, given, expected) => {
  const { hasOwn: includesThisStore, isHere, isAtPeer, isRemovedMeanwhile } = { ...LOST, ...given };
  const events: string[] = [];
  const clock = stub<Clock>({ monotonicMs: () => 0, timer: () => vi.fn() });
  let removed: object | undefined;
  const ask = async () => {
    events.push('asked');
    const bytes = isAtPeer && !removed ? encodeRecord(RECORD) : null;
    if (isRemovedMeanwhile) removed ??= {};
    return { record: bytes, storeId: 'eu.a' as StoreId, isCounted: true, stalenessMs: 0 };
  };
  const readBefore = new ReadBeforeWrite(
    stub({
      clock,
      store: {},
      catchUp: {},
      self: { store: 'us', region: 'us' },
      incompleteStores: { includesThisStore },
      lostKeys: { mayBeLost: () => false },
      bootstrap: { isBootstrapped: () => true },
      sharedCalls: { reads: { ask } },
      catalog: { byId: () => undefined, replicas: () => [{ store: 'eu', region: 'eu' }] },
      peers: {
        rttMs: () => 1,
        gradeOf: () => WELL,
        isStoreLive: () => true,
        bestNodeOfStore: () => ({ isBootstrapped: true }),
      },
      localStore: {
        read: async () => (isHere ? RECORD : undefined),
        removalSummaryOf: () => removed,
        merge: vi.fn().mockImplementation(async () => events.push('merged')),
      },
    }),
    stub({}),
    stub({}),
    stub({ isNeededToWrite: () => false }),
  );
  const write = stub<KeyAccess>({ key: storedKey('k') });
  const request = stub<RunningRequest>({ level: 'eventual', deadline: new Deadline(clock, 1_000) });
  await readBefore.read(write, request);
  expect([readBefore.isNeeded(write, request), events]).toEqual([includesThisStore, expected]);
});
