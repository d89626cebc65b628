// Computes the next record of an eventual key from a client's write, inside the store's transaction. `RecordWriter`
// builds the record. This file checks the write's preconditions and the size limits, and builds the response.
//
// A write has one *mutation*: a put, a create, a delete or an *edit*. An edit modifies the value in place: it is a
// *merge* of fields, an increment, or a *touch*, which sets the TTL.
// An *update* is a read-modify-write. Its write fails if the key has changed since its read, and it then starts over.

import { MeridianError } from '@meridian/core/base/errors';
import { plainKeyOf, type RecordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import type { RecordWrite } from '@meridian/core/protocol/calls/eventual';
import { type Context, coveringVector, EMPTY_CONTEXT } from '@meridian/core/record/causality/context';
import {
  descends,
  EMPTY_VECTOR,
  sameVector,
  sequenceIn,
  type VersionVector,
} from '@meridian/core/record/causality/version-vector';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import type { Edit } from '@meridian/core/record/edits/edit';
import { editRejectionError } from '@meridian/core/record/edits/edit-rejections';
import { expiryFromTtl } from '@meridian/core/record/edits/edit-value';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { addsTooManySiblings, type NewValue, SIBLINGS_MAX } from '@meridian/core/record/merge/update';
import { dependsOnPresence, type Mutation, type ValueToStore, writtenValueOf } from '@meridian/core/record/mutation';
import { contextAfterWrite, contextOfWholeRecord } from '@meridian/core/record/view/contexts';
import { expiryTimesOf, holdsValue, uncompressedRecordSize } from '@meridian/core/record/view/key-parts';
import { isNewConflict } from '@meridian/core/record/view/new-conflict';
import { shownValues } from '@meridian/core/record/view/whole-values';
import type { EditedRecord } from '@meridian/core/record/write/edit-record';
import { RecordWriter, type WriteParameters } from '@meridian/core/record/write/record-writer';
import { keepUnseenChanges } from '@meridian/core/record/write/unseen-writes';
import type { UpdateDecision } from '../../../ports/store.ts';
import type { WritePermit } from '../../runtime/deadline.ts';
import { RECORD_BYTES_MAX } from '../../runtime/limits.ts';

export interface KeyWrite<MutationType = Mutation> extends RecordWrite<MutationType> {
  /** Limits until when the write may be applied. Set if another node has forwarded the write. */
  readonly permit?: WritePermit | undefined;
  /** Set at level strong, where a delete that reports a missing key must have no effect. */
  readonly isLinearizable?: boolean | undefined;
}

/**
 * A write or, without a mutation, a read in the same transaction. With `update`, such a read fails if the key has
 * changed since the update read it.
 */
export type KeyAccess = KeyWrite<Mutation | undefined>;

export interface LocalWriteResult {
  readonly store: StoreId;
  /** The record after the write; `undefined` if there is none. */
  readonly record: VersionedRecord | undefined;
  readonly bytes: Uint8Array | undefined;
  /** The context to return to the client: the versions of the key that it has seen, including this write. */
  readonly context: Context;
  /** Whether the key had a live value before the write, or the client's context names one that has not arrived here. */
  readonly existed: boolean;
  /** When the written or edited value expires. */
  readonly expiresAtMs: number | null;
  /** After an increment, the resulting number or numbers, as text. */
  readonly counter?: string | undefined;
  /** The last sequence of the write. `undefined` if nothing was written: a create found a live value, or a delete had nothing to remove. */
  readonly sequence: Sequence | undefined;
  readonly isNewConflict: boolean;
}

export function hasEdits({ mutation, update }: KeyAccess): boolean {
  return mutation?.kind === 'edit' || (update !== undefined && update.edits.length > 0);
}

/** A store's state for a key. */
export interface StoredKey {
  readonly bytes: Uint8Array | undefined;
  /** The decoded record. `undefined` if there are no bytes, or if they are corrupt. */
  readonly storedRecord: VersionedRecord | undefined;
  /**
   * What the write builds on: `storedRecord`, or else an empty record whose vector clock covers the deleted records
   * that garbage collection has removed.
   */
  readonly baseRecord: VersionedRecord | undefined;
  /** Set for a delete if other stores hold the key too, and so may have writes that have not arrived here. */
  readonly isReplicated: boolean;
}

/**
 * An edit of fields decompresses and scans the value, which costs about this many times as much as reading it. The cost
 * is reported as `workBytes`, which counts toward the size limit of a group commit.
 */
const FIELD_UPDATE_COST_FACTOR = 8;
/** An update normally writes within this time after reading its key. */
const READ_AGE_MS_MAX = 1_000;

/**
 * Decides what one client write stores. It uses two times, which differ only after the clock was set back:
 * - `clockMs` is what the clock shows. Reads use it, and the TTL of a put counts from it.
 * - `parameters.wallMs` is then later. It decides which values have expired for this write.
 * @throws CONDITION_FAILED if an update has to restart, REPLICA_UNAVAILABLE, WRONG_TYPE, VALUE_TOO_LARGE
 */
export function computeNextRecord(
  write: KeyAccess,
  stored: StoredKey,
  clockMs: number,
  parameters: WriteParameters,
): UpdateDecision<LocalWriteResult> {
  const { key, mutation, context, session, update, rejectsOverlap } = write;
  const { storedRecord, baseRecord } = stored;
  const { store, sequence: firstSequence } = parameters.firstDot;
  const writer = new RecordWriter(baseRecord, parameters);
  const hadValue = writer.hasValue;
  // The update read a value that is live at `clockMs`, but expired at `wallMs`. Restarting would not help, because the
  // next read would return the same value.
  if (
    update?.hadValue &&
    !hadValue &&
    parameters.wallMs > clockMs &&
    new RecordWriter(baseRecord, { ...parameters, wallMs: clockMs }).hasValue
  )
    throw clockWentBackError(key);
  if (update && (hadValue !== update.hadValue || hasWrittenSince(storedRecord, context, writer.regionalWriters)))
    throw changedSinceReadError(key);

  if (context && rejectsOverlap && writer.hasInterveningWrite(context, rejectsOverlap))
    throw OVERWRITE_ERRORS[mutation?.kind === 'put' && writer.isDeletedSince(context) ? 'deleted' : 'overtaken'](key);
  // Whether the client has read writes that have not reached this store, whatever the mutation. A delete must then
  // store a tombstone even if there is no value here, or those writes would survive it.
  const deletesUnseen = context !== undefined && !descends(baseRecord?.vector ?? EMPTY_VECTOR, coveringVector(context));
  // Under last writer wins, the tombstone must also win over earlier writes that neither client nor store has seen.
  const mayHideUnseen = !write.isLinearizable && parameters.ledgerPolicy !== undefined && stored.isReplicated;
  // A delete also replaces a corrupt record, and an expired value, so that its bytes are removed from all replicas. The
  // result still reports that there was no value.
  const mustApplyMutation =
    mutation?.kind === 'delete'
      ? deletesUnseen || holdsValue(baseRecord) || (stored.bytes !== undefined && !storedRecord) || mayHideUnseen
      : mutation !== undefined && appliesTo(mutation, hadValue);
  let writtenValue: Pick<EditedRecord, 'expiresAtMs' | 'counter'> | undefined;
  if (mustApplyMutation && mutation?.kind === 'edit')
    writtenValue = applyEdit(writer, mutation.edit, write, storedRecord, parameters.wallMs);
  else if (mustApplyMutation && mutation) {
    const value = newValue(writtenValueOf(mutation), session, clockMs);
    const rejection = writer.overwrite(context, value, Boolean(rejectsOverlap));
    if (rejection) throw OVERWRITE_ERRORS[rejection](key);
    if (write.siblings) for (const sibling of write.siblings) writer.overwrite(EMPTY_CONTEXT, { ...sibling, session });
    writtenValue = value;
  }
  // An update's edits follow its mutation. Outside an update, an edit that found no value goes to `touchDeleted`: a
  // touch may still store its TTL, so that concurrent increments that survive the delete will expire.
  if (update)
    for (const edit of update.edits) writtenValue = applyEdit(writer, edit, write, storedRecord, parameters.wallMs);
  else if (!mustApplyMutation && mutation?.kind === 'edit') writer.touchDeleted(mutation.edit);

  // Each step (an overwrite or an edit) that the writer has applied uses one sequence number.
  const { dotsUsed } = writer;
  let { record } = writer;
  if (
    rejectsOverlap &&
    hadValue &&
    context &&
    storedRecord &&
    record &&
    mutation?.kind === 'edit' &&
    mutation.edit.kind === 'merge'
  ) {
    // A merge with `rejectsOverlap` may replace only what its client has read, so the unread field changes that it
    // replaced are put back, as conflicts. If that is impossible, or this store lacks writes that the client has read,
    // the client must use a put.
    record = deletesUnseen ? undefined : keepUnseenChanges(storedRecord, record, context);
    if (!record) throw needsWholeWriteError(key);
  }
  // Nothing is written. The client may lack permission to read the key, so its context is built with `mayRead` false,
  // which hides the amounts of counter fields.
  if (!record || !mutation || dotsUsed === 0) {
    const result = {
      store,
      record: storedRecord,
      bytes: stored.bytes,
      context: contextOfWholeRecord(baseRecord, false),
      existed: hadValue,
      expiresAtMs: null,
      sequence: undefined,
      isNewConflict: false,
    };
    return { writes: [], result };
  }
  const bytes = encodedWithinLimits(baseRecord, record, parameters);
  const sequence = (firstSequence + dotsUsed - 1) as Sequence;
  const changesFields =
    mutation.kind === 'edit' && mutation.edit.kind !== 'increment' && mutation.edit.kind !== 'touch';
  return {
    writes: [{ key, record: bytes, sequences: dotsUsed }],
    workBytes: changesFields ? FIELD_UPDATE_COST_FACTOR * uncompressedRecordSize(record) : 0,
    result: {
      store,
      record,
      bytes,
      context:
        mutation.kind === 'edit'
          ? contextOfWholeRecord(record)
          : contextAfterWrite(record, context, { store, sequence }),
      existed: hadValue || deletesUnseen,
      expiresAtMs: writtenValue?.expiresAtMs ?? null,
      counter: writtenValue?.counter,
      sequence,
      isNewConflict:
        storedRecord !== undefined &&
        context !== undefined &&
        mutation.kind === 'put' &&
        isNewConflict(record, [storedRecord], clockMs, parameters.compression.decompress),
    },
  };
}

/**
 * Whether one of `stores` has written the stored record (`held`) since the read that returned the context `read`. Other
 * regions' writes are ignored: they are concurrent anyway, and waiting for a pause in them could starve the update.
 */
function hasWrittenSince(
  held: VersionedRecord | undefined,
  read: Context | undefined,
  stores: readonly StoreId[],
): boolean {
  const seen = read?.vector ?? EMPTY_VECTOR;
  return held !== undefined && stores.some((store) => sequenceIn(held.vector, store) > sequenceIn(seen, store));
}

/**
 * Applies an edit to the writer, or throws. An update's edit can fail just because its read is outdated: it read a
 * number and sends an increment, but the key now holds text. So an update is told to restart if the stored record
 * (`held`) has changed since the read, or a value has just expired. Otherwise the edit's own error is thrown.
 */
function applyEdit(
  writer: RecordWriter,
  edit: Edit,
  { key, update, context }: KeyAccess,
  held: VersionedRecord | undefined,
  wallMs: number,
): EditedRecord {
  const outcome = writer.edit(edit);
  if (typeof outcome !== 'string') return outcome;
  const hasJustExpired = (expiryMs: number): boolean => expiryMs <= wallMs && expiryMs > wallMs - READ_AGE_MS_MAX;
  const isOutdated =
    update &&
    held &&
    (!sameVector(context?.vector ?? EMPTY_VECTOR, held.vector) || expiryTimesOf(held).some(hasJustExpired));
  throw isOutdated ? changedSinceReadError(key) : editRejectionError(outcome, plainKeyOf(key));
}

/**
 * Whether a mutation writes anything. A create needs a key without a value. A touch, or a merge without its `create`
 * flag, needs a key with a value.
 */
function appliesTo(mutation: Mutation, hasValue: boolean): boolean {
  return !dependsOnPresence(mutation) || hasValue !== (mutation.kind === 'create');
}

/** Builds the value to store, with a TTL that counts from `wallMs`, or a tombstone if `value` is `undefined`. */
function newValue(value: ValueToStore | undefined, session: VersionVector, wallMs: number): NewValue {
  if (!value) return { body: null, contentType: '', expiresAtMs: null, session };
  const { body, contentType, ttlMs, expiresAtMs = expiryFromTtl(ttlMs, wallMs) } = value;
  return { body, contentType, expiresAtMs, session };
}

/**
 * Whether readers see no more concurrent values after a write than before, although the record has more siblings. That
 * happens when a put replaces an object with conflicting fields, and stores the losing values as siblings.
 * Readers already saw those values, so they do not count as added. Otherwise a field conflict on a key
 * at the sibling limit would block every whole-value update.
 */
function addsNoVisibleValues(
  before: VersionedRecord | undefined,
  after: VersionedRecord,
  parameters: WriteParameters,
): boolean {
  // Only a record with CRDT entries (`changes`) can have conflicting fields.
  if (!before?.changes) return false;
  const viewOptions = { nowMs: parameters.wallMs, isLww: false, decompress: parameters.compression.decompress };
  return shownValues(after, viewOptions).length <= shownValues(before, viewOptions).length;
}

function encodedWithinLimits(
  before: VersionedRecord | undefined,
  record: VersionedRecord,
  parameters: WriteParameters,
): Uint8Array {
  if (addsTooManySiblings(before, record) && !addsNoVisibleValues(before, record, parameters)) {
    const siblings = record.siblings.length - 1;
    throw new MeridianError(
      'VALUE_TOO_LARGE',
      `This key already has ${siblings} concurrent values, and the context of this write includes none of them. Nothing was written. Read the key, merge its values, and write the result with the context of that read.`,
      { siblings, siblingsMax: SIBLINGS_MAX },
    );
  }
  const bytes = encodeRecord(record);
  if (Math.max(bytes.length, uncompressedRecordSize(record)) > RECORD_BYTES_MAX) {
    throw new MeridianError(
      'VALUE_TOO_LARGE',
      'The concurrent values of this key are too large together. Read them all, merge them into one value, and write it with the context of that read.',
      { recordBytesMax: RECORD_BYTES_MAX, siblings: record.siblings.length },
    );
  }
  return bytes;
}

const OVERWRITE_ERRORS = {
  overtaken: changedSinceReadError,
  deleted: deletedSinceReadError,
  'unknown-counts': tooManyCountersError,
};

function deletedSinceReadError(key: RecordKey): MeridianError {
  return new MeridianError(
    'CONDITION_FAILED',
    'The value that the context of this write names has been deleted. Nothing was written. Read the key again, or write without a context to create it anyway.',
    { key: plainKeyOf(key), reason: 'deleted' },
  );
}

export function changedSinceReadError(key: RecordKey): MeridianError {
  return new MeridianError(
    'CONDITION_FAILED',
    'The key has changed since it was read. Nothing was written. Read the key again, then retry.',
    {
      key: plainKeyOf(key),
    },
  );
}

function clockWentBackError(key: RecordKey): MeridianError {
  return new MeridianError(
    'REPLICA_UNAVAILABLE',
    'A clock was set back after the value of this key had expired. Reads return the value again, but it cannot be updated. Nothing was written. Delete the key, overwrite it with a put, or wait until it expires again.',
    { key: plainKeyOf(key) },
  );
}

function needsWholeWriteError(key: RecordKey): MeridianError {
  return new MeridianError(
    'CONDITION_FAILED',
    'The merge cannot be applied: either the key was incremented or overwritten since you read it, or this replica does not have the version that you read yet. Nothing was written. Read the key again, or write the whole value.',
    { key: plainKeyOf(key), reason: 'needs-put' },
  );
}

function tooManyCountersError(key: RecordKey): MeridianError {
  return new MeridianError(
    'CONDITION_FAILED',
    'This JSON object has too many counters to be overwritten without the risk of losing concurrent increments. Nothing was written. Read the key again and retry, or change single fields with a merge or an increment.',
    { key: plainKeyOf(key) },
  );
}
