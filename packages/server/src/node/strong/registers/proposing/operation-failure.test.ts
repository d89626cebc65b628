import type { RegionName, StoreName } from '@meridian/core/base/ids';
import { majorityQuorum } from '@meridian/core/cluster/placement/quorum';
import { expect, it } from 'vitest';
import { operationFailure } from './operation-failure.ts';
import type { ReplicaSet } from './replica-set.ts';

const STORES = ['us', 'eu', 'ap'];

/** Three replicas in three regions, of which some are away. */
function failure(away: readonly string[], answered: readonly string[], more = {}): string {
  const replicas = {
    quorum: majorityQuorum(STORES.length),
    size: STORES.length,
    hasQuorumWithout: (missing: readonly unknown[]) => STORES.length - missing.length >= 2,
    missingReplicas: (hasResponded = (_store: string) => true) =>
      STORES.filter((store) => away.includes(store) || !hasResponded(store)).map((store) => ({
        store: store as StoreName,
        region: store as RegionName,
      })),
  } as unknown as ReplicaSet;
  const names = answered as readonly StoreName[];
  const usual = { replicas, respondedStores: names, isRead: true, isOutcomeUnknown: false, isWritableHere: true };
  const error = operationFailure({ ...usual, ...more });
  return `${error.code}: ${error.message}`;
}

it('a failed operation blames replicas that are away, too little time, or other changes', () => {
  expect(failure(['eu', 'ap'], ['us'])).toBe(
    'QUORUM_UNAVAILABLE: The request needs 2 replicas but reached 1. Missing: eu, ap. Nothing was read. Try again later.',
  );
  expect(failure([], ['us'])).toBe(
    'QUORUM_UNAVAILABLE: Enough replicas can be reached, but only 1 of 2 responded before the request timed out. Nothing was read. Try again later, or allow more time.',
  );
  expect(failure(['ap'], ['us', 'eu'])).toMatch(/^RATE_LIMITED: The request timed out because of contention/);
});

it('a change that may have been applied has an unknown outcome', () => {
  expect(failure([], ['us'], { isRead: false, isOutcomeUnknown: true })).toMatch(/^OUTCOME_UNKNOWN/);
});

it.each([
  [{ isRead: false, isWritableHere: false }, true],
  [{ isRead: false, isWritableHere: true }, false],
  [{ isRead: true, isWritableHere: false }, false],
])('only a failed write blames a store that rejects writes: %j', (operation, isBlamed) => {
  expect(failure([], ['us'], operation).includes('The store of this node rejects writes.')).toBe(isBlamed);
});
