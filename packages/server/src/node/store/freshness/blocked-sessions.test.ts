import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { SETTLED } from '@meridian/core/replication/quorums/session';
import { expect, it } from 'vitest';
import { Deadline } from '../../runtime/deadline.ts';
import { manualClock, stub } from '../context.testing.ts';
import type { NodeContext } from '../context.ts';
import { sessionNotCovered, sessionWaitDeadline } from './blocked-sessions.ts';

/** The session has seen the write 5 of eu, which is down. Only ap has received it. */
const USUAL = { writer: 'eu.a', usHas: 4, apHas: 5, down: ['eu'], retired: [] as string[], irrelevant: [] as string[] };
const TIMED_OUT = 'timed out before any replica';
const UNREACHABLE = 'the store eu, which is unreachable. Start eu or';

it.each<[string, Partial<typeof USUAL>, string]>([
  ['this store lacks writes of a store that is down', {}, UNREACHABLE],
  ['another replica lacks them', { usHas: 5, apHas: 4 }, UNREACHABLE],
  ['a further store is down', { down: ['eu', 'sa'] }, UNREACHABLE],
  ['all replicas have them', { usHas: 5 }, TIMED_OUT],
  ['only a replica that is down lacks them', { usHas: 5, apHas: 4, down: ['eu', 'ap'] }, TIMED_OUT],
  ['only a store without the key lacks them', { usHas: 5, apHas: 4, irrelevant: ['ap'] }, TIMED_OUT],
  ['their writer is up', { down: [] }, TIMED_OUT],
  ['their writer does not hold the key', { irrelevant: ['eu'] }, TIMED_OUT],
  ['their writer is this store', { writer: 'us.old' }, TIMED_OUT],
  ['they are settled', { writer: SETTLED }, TIMED_OUT],
  ['their writer is retired', { retired: ['eu'] }, 'anti-entropy repair. Try again in a moment.'],
  ['a survivor is down too', { retired: ['eu'], down: ['eu', 'ap', 'sa'], irrelevant: ['sa'] }, 'repair. Start ap or'],
])('a session that waits in vain learns the cause if %s', (_name, situation, message) => {
  const { writer, usHas, apHas, down, retired, irrelevant } = { ...USUAL, ...situation };
  const upTo = (sequence: number) => new Map([[writer as StoreId, sequence as Sequence]]);
  const context = stub<NodeContext>({
    appliedSequences: { appliedSequenceOf: () => usHas },
    catalog: { layout: { isRetiredAndAway: (name) => retired.includes(name) } },
    peers: {
      all: () => [{ storeName: 'ap', claims: upTo(apHas) }].values(),
      isLive: ({ storeName }) => !down.includes(storeName),
      isStoreLive: (name) => ['eu', 'ap'].includes(name) && !down.includes(name),
      unreachableStores: () => down,
    },
    self: { store: 'us' },
  });
  const session = { token: upTo(5), isRelevantStore: (name: string) => !irrelevant.includes(name) };
  expect(sessionNotCovered(context, session).message).toContain(message);
  const { leftMs } = sessionWaitDeadline(context, session, new Deadline(manualClock(), 2_000));
  expect(leftMs).toBe(message === TIMED_OUT ? 2_000 : 1_500);
});
