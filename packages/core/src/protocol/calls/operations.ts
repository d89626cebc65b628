// The calls for operators and backups, and the count of subscribers.

import { NAME_LENGTH_MAX } from '../../base/ids.ts';
import {
  BACKUP_PUBLIC_KEY_LENGTH_MAX,
  BACKUP_TARGET_LENGTH_MAX,
  CHANNEL_NAME_BYTES_MAX,
  CHANNELS_COUNTED_MAX,
} from '../../base/request-limits.ts';
import {
  bytes,
  clampedText,
  entry,
  flag,
  list,
  nullable,
  oneOf,
  optional,
  struct,
  text,
  type ValueOf,
  wholeNumber,
} from '../codec.ts';
import { call, extraFlag } from '../declaration.ts';
import { contentType, namespaceId, recordKey, sequence, storeId, vector } from '../fields.ts';

export const DESCRIBED_VALUES_MAX = 8;
/** The maximum number of targets on which a node reports. */
export const BACKUP_TARGETS_MAX = 100;

/** A node's load. Each metric is `null` if the node does not know it. */
const load = struct({
  cpuPercent: nullable(wholeNumber),
  memoryBytes: nullable(wholeNumber),
  bytesFree: nullable(wholeNumber),
  operationsPerMinute: nullable(wholeNumber),
});
export type ReportedLoad = ValueOf<typeof load>;

/** The storage engine and, if there is a cache, its reads and hits in the last minute. */
const storage = struct({ engine: text(32), cache: nullable(struct({ reads: wholeNumber, hits: wholeNumber })) });
export type ReportedStorage = ValueOf<typeof storage>;

const backupTarget = text(BACKUP_TARGET_LENGTH_MAX);

/** The state of a store's backup to one target. */
const storeBackup = struct({
  state: oneOf(['none', 'running', 'done', 'failed']),
  target: nullable(backupTarget),
  startedAtMs: nullable(wholeNumber),
  // The target has all changes up to this time.
  completeAtMs: nullable(wholeNumber),
  records: wholeNumber,
  bytes: wholeNumber,
  progressThousandths: wholeNumber,
  problem: nullable(clampedText(1000)),
});
export type ReportedBackup = ValueOf<typeof storeBackup>;

/**
 * A *cut* is a point at which the backups of all stores end together, so that no transaction is restored in part.
 * `lead-now` asks the receiver to coordinate a new cut. So does `lead`, unless a recent one exists. The coordinator
 * sends these steps to each store:
 * 1. `prepare`: let the backup catch up with the store.
 * 2. `hold`: briefly block the writes that complete transactions.
 * 3. `copy`: read the remaining rows into memory. They are the store's *part* of the cut.
 * 4. `release`, or `abandon` for a store that is left out of the cut: end the hold.
 * With `stored`, a node then tells the others that it has uploaded its part.
 */
const cutStep = oneOf(['lead', 'lead-now', 'prepare', 'hold', 'copy', 'release', 'abandon', 'stored']);
export type CutStep = ValueOf<typeof cutStep>;

/** A channel's name or a pattern, encoded as one character per byte. */
export const channel = text(CHANNEL_NAME_BYTES_MAX);

export const OPERATION_CALLS = {
  /** Asks for the size and the sequence of a node's store. */
  status: call(
    4,
    { wantsLoad: extraFlag(100) },
    struct({
      keys: wholeNumber,
      bytes: wholeNumber,
      sequence,
      // Both are set if and only if the call has `wantsLoad`.
      load: optional(load),
      storage: optional(storage),
    }),
  ),
  /** Asks for a summary of a store's copy of a key. */
  describe: call(
    29,
    { key: recordKey },
    struct({
      // For a register, the vector has one entry, with the register's version.
      vector,
      // Whether a register has a later proposal or an intent, which may already be committed.
      hasPendingWrite: flag,
      valueCount: wholeNumber,
      values: list(
        struct({
          // The first bytes of the value.
          start: bytes,
          length: wholeNumber,
          contentType,
          writer: storeId,
          timeMs: wholeNumber,
          expiresAtMs: nullable(wholeNumber),
        }),
        DESCRIBED_VALUES_MAX,
      ),
    }),
  ),
  /** Asks a node to back up its store, encrypted with the public key. Without a target, it only reports on its backups. */
  backup: call(
    14,
    {
      target: nullable(backupTarget),
      publicKey: nullable(text(BACKUP_PUBLIC_KEY_LENGTH_MAX)),
      // The target's region.
      region: optional(text(NAME_LENGTH_MAX)),
    },
    list(storeBackup, BACKUP_TARGETS_MAX),
  ),
  /** One step of a cut. */
  cut: call(
    24,
    { step: cutStep, target: backupTarget, id: text(32) },
    struct({
      // After `stored`: whether the target also has the receiver's part of the cut.
      isDone: flag,
      // After `prepare`: the id of an earlier cut, if the store has not changed since that cut. It is `busy` if the
      // store is unprepared only because its part of the last cut has not reached the target yet.
      remark: nullable(text(32)),
    }),
  ),
  /** Asks a node how many subscriptions it has. The result lists only the names that have any. */
  subscribers: call(
    25,
    {
      namespace: namespaceId,
      // Redis's three kinds: by SUBSCRIBE, SSUBSCRIBE and PSUBSCRIBE.
      subscriptionKind: oneOf(['channel', 'shard', 'pattern']),
      // `null` requests all names.
      names: nullable(list(channel, CHANNELS_COUNTED_MAX)),
      prefix: channel,
    },
    list(entry(channel, wholeNumber), CHANNELS_COUNTED_MAX),
  ),
};
