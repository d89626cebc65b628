import type { StoreId, StoreName } from '@meridian/core/base/ids';
import type { Members } from '@meridian/core/consensus/paxos/messages';
import { memoized } from './interning.ts';

export const NAMES = ['a', 'b', 'c', 'd'] as const;
/** The replica that may lose its disk. */
export const UNLUCKY = 1;

/** The proposer tells members apart by their identity, so each list is made once. */
export const membersOf = memoized(
  (count: number, withNewDisk: boolean): Members =>
    NAMES.slice(0, count).map((name, at) => ({
      name: name as StoreName,
      id: `${name}.${withNewDisk && at === UNLUCKY ? 2 : 1}` as StoreId,
    })),
);
