import type { ErrorCode } from '@meridian/core/base/errors';
import { MeridianError } from '@meridian/core/base/errors';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { expect, it } from 'vitest';
import { WELL } from '../cluster/grade.ts';
import type { RunningRequest } from '../runtime/deadline.ts';
import { Deadline } from '../runtime/deadline.ts';
import { manualClock, storedKey, stub } from '../store/context.testing.ts';
import type { KeyWrite } from '../store/writes/next-record.ts';
import { NOTHING_READ } from './read-before-write.ts';
import { RecordWrites } from './record-writes.ts';

const WRITE = stub<KeyWrite>({ key: storedKey('k'), mutation: { kind: 'delete' }, session: EMPTY_VECTOR });
const STALLED = {
  isShared: true,
  isStoreStalled: true,
  isStoreWritable: true,
  isStoreReachable: true,
  isStoreWorking: false,
  isEuStalled: false,
  euRejectsWith: 'STORE_FULL' as ErrorCode,
  areMissingLocally: false,
  areMissingAfterStall: false,
  willArrive: true,
};

/** A node of the store us, which it shares with another. `events` lists what it waits for, and where it tries to write. */
function nodeWith(given: Partial<typeof STALLED>) {
  const facts = { ...STALLED, ...given };
  const events: string[] = [];
  const clock = manualClock();
  const replicas = ['us', 'eu'].map((store) => ({ store, region: store }));
  const tryAt = (place: string, code: ErrorCode): never => {
    events.push(place);
    throw new MeridianError(code, '');
  };
  const writes = new RecordWrites(
    stub({
      clock,
      status: { ...facts, mayWrite: true },
      self: { store: 'us', region: 'us' },
      store: facts.isShared ? { shared: {} } : {},
      metrics: {},
      calls: { call: (node) => tryAt(node, facts.euRejectsWith) },
      catalog: {
        layout: {},
        isReplicaHere: () => true,
        isSoleRegionalReplicaOfKey: () => true,
        replicas: () => replicas,
        replicasInRegion: () => replicas.slice(0, 1),
      },
      peers: {
        rttMs: () => 1,
        gradeOf: () => WELL,
        isStoreServing: () => true,
        sharesStore: ({ storeName }) => storeName === 'us',
        bestNodeOfStore: (name) => ({
          node: name,
          storeName: name,
          isStoreShared: true,
          state: name === 'eu' && facts.isEuStalled ? 'stalled' : 'ready',
        }),
      },
    }),
    stub({ isNeeded: () => true, read: async () => NOTHING_READ }),
    stub({}),
    stub({ whenUnreserved: () => tryAt('here', 'OUTCOME_UNKNOWN') }),
    stub({
      get areMissingLocally() {
        return facts.areMissingLocally;
      },
      areMissingAfterStall: facts.areMissingAfterStall,
      wait: async () => {
        events.push('short wait');
        facts.areMissingLocally = !facts.willArrive;
      },
      untilArrived: async () => {
        events.push('wait');
        if (!facts.willArrive) throw new MeridianError('STORE_UNAVAILABLE', '');
      },
    }),
  );
  const request = stub<RunningRequest>({ level: 'eventual', deadline: new Deadline(clock, 1_000) });
  return { writes, request, events };
}

it.each<[string, Partial<typeof STALLED>, string[]]>([
  ['falls back to it if no other store accepts the write', {}, ['eu', 'wait', 'here']],
  ['does not fall back if the write may have been applied', { euRejectsWith: 'OUTCOME_UNKNOWN' }, ['eu']],
  ['does not fall back ahead of its diverted writes', { willArrive: false }, ['eu', 'wait']],
  ['does not fall back once a write has failed there', { isStoreWritable: false }, ['eu']],
  ['diverts nothing to another stalled database', { isEuStalled: true }, ['here']],
  ['follows its diverted writes even there', { isEuStalled: true, areMissingLocally: true }, ['eu', 'wait', 'here']],
  ['diverts nothing if its store is embedded', { isShared: false }, ['here']],
])('a node whose store is stalled %s', async (_name, given, expected) => {
  const { writes, request, events } = nodeWith(given);
  await writes.writeEach([WRITE], request);
  expect(events).toEqual(expected);
});

it.each<[string, Partial<typeof STALLED>, string[]]>([
  ['runs at once if no write is diverted', {}, ['here']],
  ['waits for diverted writes', { areMissingLocally: true }, ['short wait', 'here']],
  ['fails if they are late', { areMissingLocally: true, willArrive: false }, ['short wait']],
  ['waits until its deadline after a stall', { areMissingLocally: true, areMissingAfterStall: true }, ['wait', 'here']],
  ['fails at once if the database is down', { areMissingLocally: true, isStoreReachable: false }, []],
])('an atomic operation %s', async (_name, given, expected) => {
  const { writes, request, events } = nodeWith(given);
  await expect(async () => writes.writeTogether([WRITE], request, () => {})).rejects.toThrow(MeridianError);
  expect(events).toEqual(expected);
});
