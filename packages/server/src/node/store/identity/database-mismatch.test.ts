import { expect, it } from 'vitest';
import { recordedLog } from '../../recorded-log.testing.ts';
import { manualClock, stub } from '../context.testing.ts';
import { DatabaseMismatchDetector } from './database-mismatch.ts';

const USUAL = {
  sequence: 0,
  /** The store ids that the other node reports, tick by tick. */
  ids: ['us.b', 'us.b', 'us.b', 'us.b'],
  isServing: true,
  isLive: true,
  isResponding: true,
  reportedAtMs: 4_000,
  metadataAsOfMs: 4_000,
};

it.each<[string, Partial<typeof USUAL>, 'stops' | 'reports' | 'nothing']>([
  ['stops serving if it started empty', {}, 'stops'],
  ['keeps serving if it started with data', { sequence: 1 }, 'reports'],
  ['keeps serving if both once used its database', { ids: ['us.a', 'us.b', 'us.b'] }, 'reports'],
  ['finds nothing if the ids agree', { ids: ['us.a', 'us.a'] }, 'nothing'],
  ['finds nothing while the id keeps changing', { ids: ['us.b', 'us.c'] }, 'nothing'],
  ['ignores a node that is not serving', { isServing: false }, 'nothing'],
  ['ignores a node that is down', { isLive: false }, 'nothing'],
  ['waits while its database is unreachable', { isResponding: false }, 'nothing'],
  ['waits for a later report', { reportedAtMs: 3_999 }, 'nothing'],
  ['waits for a later read of its own id', { metadataAsOfMs: 3_999 }, 'nothing'],
])('a node that compares store ids with another node of its store %s', (_name, situation, outcome) => {
  const given = { ...USUAL, storeId: '', ...situation };
  const log = recordedLog();
  const split = new DatabaseMismatchDetector(
    stub({
      clock: manualClock(),
      log,
      peers: { nodesSharingOwnStore: () => [given], isLive: () => given.isLive },
      store: { id: 'us.a', sequence: given.sequence, shared: given },
    }),
  );
  for (const id of given.ids) {
    given.storeId = id;
    split.onTick();
  }
  expect(split.isOnWrongEmptyDatabase).toBe(outcome === 'stops');
  expect([split.problem !== undefined, log.lines.length]).toEqual(outcome === 'nothing' ? [false, 0] : [true, 1]);
});
