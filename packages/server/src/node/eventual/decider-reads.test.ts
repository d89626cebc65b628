import type { NodeName } from '@meridian/core/base/ids';
import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling, vector } from '@meridian/core/record/entries/record.testing';
import { expect, it, vi } from 'vitest';
import { WELL } from '../cluster/grade.ts';
import { optionsOf } from '../cluster.testing.ts';
import { startRequest } from '../runtime/deadline.ts';
import { manualClock, storedKey, stub } from '../store/context.testing.ts';
import { DeciderReads } from './decider-reads.ts';

/** A node without a replica. The decider responds after 10 ms, and a read at the level of the request finds another write. */
function besideDecider() {
  const clock = { ...manualClock(), monotonicMs: () => 10 * call.mock.calls.length, timer: () => () => {} };
  const call = vi
    .fn()
    .mockResolvedValue({ storeId: 'eu.a', stalenessMs: 5, records: [encodeRecord(record([sibling(dot('eu.a', 1))]))] });
  const [read, end] = [vi.fn().mockResolvedValue({ record: record([sibling(dot('ap.a', 1))]) }), vi.fn()];
  const reads = new DeciderReads(
    stub({
      clock,
      calls: { call },
      status: statusWith(),
      self: { store: 'us', region: 'us' },
      placement: { storesOf: (region: string) => [{ name: region }] },
      bootstrap: { isBootstrapped: () => true },
      catalog: { replicas: () => [{ store: 'eu', region: 'eu' }], isReplicaHere: () => false },
      peers: {
        ownHealth: {},
        isStoreServing: () => true,
        bestNodeOfStore: () => ({ node: 'eu' }),
        gradeOf: () => WELL,
        rttMs: () => 1,
      },
    }),
    stub({ read }),
    stub({ end }),
  );
  return { reads, call, end, request: { ...startRequest(clock, optionsOf()), reservationName: 'mine' } };
}

it('a result of the decider ages on its way, and a higher level adds to it', async () => {
  const { reads, request } = besideDecider();
  expect((await reads.readReserved(storedKey('a'), vector({}), request)).stalenessMs).toBe(15);
  const both = await reads.readReserved(storedKey('a'), vector({}), { ...request, level: 'quorum' });
  expect(both.record?.vector).toEqual(vector({ 'eu.a': 1, 'ap.a': 1 }));
});

it('ends an unused reservation here and at the decider', () => {
  const { reads, request, call, end } = besideDecider();
  reads.endReservation([storedKey('a')], 'mine', request);
  expect([end.mock.lastCall, call.mock.lastCall?.[3]]).toEqual([
    ['mine'],
    { kind: 'readStep', keys: [], reservationName: 'mine' },
  ]);
});

it('decides no key of which it is no replica', async () => {
  const { reads, request } = besideDecider();
  await expect(
    reads.onCall('eu' as NodeName, { kind: 'readStep', keys: [storedKey('a')] }, '', request.deadline),
  ).rejects.toThrow('holds no replica');
});
