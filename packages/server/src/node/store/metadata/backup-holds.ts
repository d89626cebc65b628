import type { RecordKey } from '@meridian/core/base/ids';
import {
  decodeBallots,
  decodeRegister,
  hasMarkersInRegister,
  isRegisterBytes,
} from '@meridian/core/consensus/codec/register-codec';
import { sameBallot } from '@meridian/core/consensus/paxos/ballot';
import { isIdempotencyRecordKey } from '@meridian/core/consensus/transactions/idempotency-records';
import { mayResolveIntent } from '@meridian/core/consensus/transactions/markers';
import { HOLD_MS_MAX } from '@meridian/core/protocol/backup-names';
import { isReadable } from '@meridian/core/replication/stored-record';
import type { WallClock } from '../../../ports/clock.ts';
import type { Store, UpdateDecision, UpdateView } from '../../../ports/store.ts';

/*
 * A backup copies the stores at slightly different times, so it could contain only a part of a transaction. For
 * example, a transaction writes x and y. The backup copies x as an intent (a provisional value), and y later, with its
 * final value. A restore can still complete x, as long as y has a *commit marker*: a record that the transaction
 * committed. But markers are removed once all intents are resolved (replaced by their values).
 *
 * So each store has a *hold* while the stores are copied for a consistent snapshot (a *cut*, see
 * `node/backup/snapshots.ts`). During the hold, the store delays these writes:
 * - a value with a commit marker;
 * - a resolved idempotency record (a transaction's stored result);
 * - the removal of a register.
 * No transaction can then be resolved and have its markers removed between the backups of two stores.
 * Holds are saved in the store's metadata, so that they apply to all nodes that share the store.
 */

/** The delay before an update that a hold has blocked is retried. */
export const BACKUP_HOLD_RETRY_MS = 40;
const HOLDS_ENTRY = 'backup-holds';
const NO_HOLDS = '[]';

/** The id of the snapshot (cut) that placed the hold, and when it did so. */
type Hold = readonly [cut: string, sinceMs: number];

const readHolds = (view: UpdateView): readonly Hold[] => JSON.parse(view.metadataEntry(HOLDS_ENTRY) ?? NO_HOLDS);
const encodeHoldsEntry = (holds: readonly Hold[]): readonly [string, string] => [HOLDS_ENTRY, JSON.stringify(holds)];
/** Whether a hold has not expired. Uses the absolute difference, so that a clock that jumps back cannot prolong it. */
const isUnexpired = ([, sinceMs]: Hold, nowMs: number): boolean => Math.abs(nowMs - sinceMs) < HOLD_MS_MAX;

export function hasEverHadBackupHold(store: Store): boolean {
  return store.metadataEntry(HOLDS_ENTRY) !== undefined;
}

/**
 * Makes `hasEverHadBackupHold` true, without placing a hold. Backups need cuts only once transactions have been used,
 * and this is how the store remembers across restarts that they have.
 * @throws StoreFullError, StoreFailedError
 */
export function recordBackupHoldsInUse(store: Store): Promise<void> {
  return store.update([], (view) => ({
    writes: [],
    metadataEntries: new Map([encodeHoldsEntry(readHolds(view))]),
    result: undefined,
  }));
}

/** Places a hold for the snapshot `cut`, and removes expired holds. @throws StoreFullError, StoreFailedError */
export function placeBackupHold(store: Store, cut: string, nowMs: number): Promise<void> {
  return store.update([], (view) => {
    const others = readHolds(view).filter((one) => isUnexpired(one, nowMs));
    return { writes: [], metadataEntries: new Map([encodeHoldsEntry([...others, [cut, nowMs]])]), result: undefined };
  });
}

/** Ends a hold. Returns `false` if the hold had already been removed as expired. @throws StoreFullError, StoreFailedError */
export function releaseBackupHold(store: Store, cut: string): Promise<boolean> {
  return store.update([], (view) => {
    const holds = readHolds(view);
    const others = holds.filter(([id]) => id !== cut);
    return { writes: [], metadataEntries: new Map([encodeHoldsEntry(others)]), result: others.length < holds.length };
  });
}

/**
 * Applies the holds to a store update. Returns `undefined` if a hold blocks the update, and otherwise
 * the decision to store. If only expired holds would block the update, the returned decision also
 * removes them, so that `releaseBackupHold` can detect that a write got past them.
 */
export function applyBackupHolds<Result>(
  decision: UpdateDecision<Result>,
  keys: readonly RecordKey[],
  view: UpdateView,
  clock: WallClock,
): UpdateDecision<Result> | undefined {
  if (decision.writes.length === 0 || (view.metadataEntry(HOLDS_ENTRY) ?? NO_HOLDS) === NO_HOLDS) return decision;
  if (!decision.writes.some(({ key, record }) => isBlockedByHold(key, record, () => view.record(keys.indexOf(key)))))
    return decision;
  if (readHolds(view).some((one) => isUnexpired(one, clock.wallMs()))) return undefined;
  return { ...decision, metadataEntries: new Map([...(decision.metadataEntries ?? []), encodeHoldsEntry([])]) };
}

/**
 * Whether a hold blocks this write. That is so if the write removes a register (`record` is `null`), or newly accepts a
 * value with a commit marker or a resolved idempotency record (`mayResolveIntent` checks for both).
 * `readStoredRow` returns the key's row from before the write.
 */
function isBlockedByHold(
  key: RecordKey,
  record: Uint8Array | null,
  readStoredRow: () => Uint8Array | undefined,
): boolean {
  if (record && !(isRegisterBytes(record) && (hasMarkersInRegister(record) || isIdempotencyRecordKey(key))))
    return false;
  // `before` is the row that this write replaces.
  const before = readStoredRow();
  if (!record) return before !== undefined && isRegisterBytes(before);
  const { accepted } = decodeRegister(record);
  if (!accepted || !mayResolveIntent(key, accepted.value)) return false;
  return !before || !isReadable(before) || !sameBallot(decodeBallots(before).accepted, accepted.ballot);
}
