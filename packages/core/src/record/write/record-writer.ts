// Applies a client's puts, deletes and edits to the record of an eventual key.
//
// A record has values (siblings) and *changes*: CRDT entries that edits (partial updates) have added. Readers see the
// values with the changes applied. A put or delete replaces exactly what its client has seen, which the client's
// context describes. That is simple in a *plain* record, which has only values and tombstones. Two cases are harder:
//
// - Counters. Each store sums its own increments in a change called a *count*. If store A's count is 5, and the client
//   read it at 3, the context carries a *total* of 3 for A. The put then leaves a *mark* of 3, which readers subtract,
//   so the 2 unseen increments survive.
// - A write that replaces only one of several values, its *target*, which the context's `valueSelector` identifies. The
//   write removes changes that also apply to the other values, so it stores those values with the changes applied. Such
//   a value is either *folded* (it keeps its dot) or *rewritten* (it gets a new dot).
//
// Each write also records its *incarnation*: one lifetime of the key, from creation to deletion or expiry.
// docs/internals/changes.md has the rules, with examples.

import type { StoreId } from '../../base/ids.ts';
import { invariant } from '../../base/invariant.ts';
import {
  type CausalMetadata,
  EARLIEST_INCARNATION,
  EMPTY_DIGEST_LIST,
  type Incarnation,
  incarnationOf,
} from '../causality/causal-metadata.ts';
import {
  type Context,
  coveringVector,
  EMPTY_CONTEXT,
  EXPIRED_BEFORE_READ,
  SELECT_BY_DOT,
  type SeenIncarnation,
} from '../causality/context.ts';
import { type Dot, dotAfter, sameDot } from '../causality/dot.ts';
import { TIME_MS_MAX } from '../causality/hybrid-clock.ts';
import type { VersionVector } from '../causality/version-vector.ts';
import { covers, descends, EMPTY_VECTOR, join, meet } from '../causality/version-vector.ts';
import type { Edit } from '../edits/edit.ts';
import type { EditRejection } from '../edits/edit-rejections.ts';
import { type CrdtEntry, nullToNever } from '../entries/crdt-entry.ts';
import { EMPTY_RECORD, type VersionedRecord } from '../entries/record.ts';
import { hasNewerWriteAt, type NewValue, updateRecord, type WriteStamp } from '../merge/update.ts';
import { indirectlySeenWrites } from '../view/contexts.ts';
import { isPlainRecord } from '../view/key-parts.ts';
import { KeyView, type ViewOptions } from '../view/key-view.ts';
import { isShown, shownValues } from '../view/whole-values.ts';
import { storedFormOf, type WriteRules, type WrittenRecord } from './draft.ts';
import { type EditedRecord, editRecord } from './edit-record.ts';
import {
  canFold,
  type FoldedSibling,
  type OtherValues,
  planOtherValuesByDigest,
  planOtherValuesByDot,
} from './other-values.ts';
import { overwrite } from './overwrite.ts';
import { hasSeenUnknownPartOfCount, mayHaveSeenCounts, withoutHiddenTotals } from './seen-counts.ts';
import { touchDeleted } from './touch-deleted.ts';
import { hasUnseenCountBy, hasUnseenFieldChangeBy, hasUnseenWrite, type RejectedOverlap } from './unseen-writes.ts';
import {
  collectEarlierWins,
  computeSeenWrites,
  findDisputedFields,
  incarnationAfter,
  joinReadIncarnation,
} from './write-metadata.ts';

export interface WriteParameters extends WriteRules {
  /** The dot of the first step. Each further step takes the next sequence. */
  readonly firstDot: Dot;
  readonly wallMs: number;
  /** The writer's session token. */
  readonly session: VersionVector;
  /** Whether another store is in the writing store's region. By default none is. */
  readonly isInRegion?: ((store: StoreId) => boolean) | undefined;
}

/**
 * Why a put or delete was rejected: another write happened between the client's read and this write (`overtaken`),
 * that write was a delete (`deleted`), or the store cannot determine which increments the client has seen (`unknown-counts`).
 */
export type OverwriteRejection = 'overtaken' | 'deleted' | 'unknown-counts';

/**
 * Builds the next record of a key in an eventual namespace, for one client write. That write may have several steps,
 * each with its own dot. The store keeps only the last record, so the steps take effect together.
 */
export class RecordWriter {
  #record: VersionedRecord | undefined;
  #cachedView: KeyView | undefined;
  #dotsUsed = 0;
  readonly #parameters: WriteParameters;
  readonly #viewOptions: ViewOptions;

  constructor(current: VersionedRecord | undefined, parameters: WriteParameters) {
    this.#record = current;
    this.#parameters = parameters;
    this.#viewOptions = {
      nowMs: parameters.wallMs,
      isLww: parameters.ledgerPolicy !== undefined,
      decompress: parameters.compression.decompress,
    };
  }

  get record(): VersionedRecord | undefined {
    return this.#record;
  }

  /** How many dots the write has used. */
  get dotsUsed(): number {
    return this.#dotsUsed;
  }

  /** This store, and the other stores of its region that have written the key. */
  get regionalWriters(): readonly StoreId[] {
    const { firstDot, isInRegion } = this.#parameters;
    const writers = [firstDot.store];
    for (const store of this.#record?.vector.keys() ?? [])
      if (store !== firstDot.store && isInRegion?.(store)) writers.push(store);
    return writers;
  }

  /** Whether the key has a visible value. */
  get hasValue(): boolean {
    const record = this.#record;
    return !record || isPlainRecord(record) ? isShown(record, this.#viewOptions) : this.#view.values.length > 0;
  }

  /**
   * Puts a value, or deletes if its body is `null`, replacing what the client has seen. If this store cannot determine
   * what the client has seen, a put keeps the existing values as siblings, and a delete is rejected. With
   * `rejectsOverlap`, the client prefers a rejection to a conflict, so that it can read again. After a rejection, the
   * writer's record must not be stored.
   */
  overwrite(sentContext: Context | undefined, value: NewValue, rejectsOverlap = false): OverwriteRejection | undefined {
    const record = this.#record ?? EMPTY_RECORD;
    const { wallMs } = this.#parameters;
    // A client without read permission gets 0 for every field total. Such totals must not become marks.
    const context = sentContext && withoutHiddenTotals(sentContext, record.vector);
    if (context && value.body && this.isDeletedSince(context)) return 'deleted';
    if (context && rejectsOverlap) {
      const isOvertaken = this.regionalWriters.some((store) => hasNewerWriteAt(store, record, context, wallMs));
      if (isOvertaken || this.#isRecreatedSince(context)) return 'overtaken';
      if (this.#hasOtherTtlSince(context, value)) return 'overtaken';
      // The client read too many counter fields for its context to carry their totals, and this store lacks some of the
      // writes that the client read.
      if (context.fieldTotals?.size === 0 && !descends(record.vector, context.vector)) return 'unknown-counts';
    }
    const table = context && record.changes && this.#view.parts.table;
    // Whether the store cannot determine which increments the client has seen.
    const isUnknown =
      table && (hasSeenUnknownPartOfCount(table, context) || mayHaveSeenCounts(table, record.vector, context));
    if (isUnknown && (rejectsOverlap || !value.body)) return 'unknown-counts';
    if (!context || (!isUnknown && context.valueSelector === undefined)) {
      const missesIncrement = rejectsOverlap && context && hasUnseenCountBy(this.regionalWriters, record, context);
      if (missesIncrement && this.hasValue && sawNoValue(context)) return 'overtaken';
      this.#replace(context, value, this.#causalMetadataOf(context, value, context?.incarnation));
      // An unseen increment is added to the number that a put writes. If there is none, the increment would remain as a
      // sibling, or survive the delete.
      const isLeftOver =
        missesIncrement &&
        shownValues(this.#record as VersionedRecord, this.#viewOptions).length > (value.body ? 1 : 0);
      return isLeftOver ? 'overtaken' : undefined;
    }

    // Either the context selects a target, or the seen increments are unknown. The write replaces at most the target,
    // and `others` is the plan for keeping the remaining values. A target is identified by its dot or by a digest.
    const mayFold = canFold(this.#view);
    const others =
      context.valueSelector === SELECT_BY_DOT && mayFold && !isUnknown
        ? planOtherValuesByDot(this.#view, context, value.body !== null)
        : planOtherValuesByDigest(this.#view, context.valueSelector, mayFold);
    if (others.isTargetAmbiguous && (rejectsOverlap || !value.body)) return 'overtaken';
    if (rejectsOverlap && !others.isTargetFound && !others.context) return 'overtaken';
    // A plan by digest has no context, which means "replace all changes that this store has". But the client may have
    // read increments at another store that have not arrived here. Without marks, they would be counted again on
    // arrival. `fullContext` also replaces all changes, and adds the client's totals, from which the marks are made.
    const { vector, totals, fieldTotals, valueSelector } = context;
    const isByDigest = valueSelector !== undefined && valueSelector !== SELECT_BY_DOT;
    const fullContext = (isUnknown || (isByDigest && hasTotals(context))) && {
      vector: join(record.vector, vector),
      totals: isByDigest ? totals : undefined,
      fieldTotals,
    };
    if (value.body || others.isTargetFound)
      this.#writeKeepingOthers(fullContext ? { ...others, context: fullContext } : others, value, context.incarnation);
    return undefined;
  }

  /**
   * Whether a write has arrived since the client's read, so that the client's write must fail. With `all`, any write
   * counts. With `region`, the check is for puts, deletes and field changes that this region's stores made.
   */
  hasInterveningWrite(context: Context, by: RejectedOverlap): boolean {
    const [record, { wallMs }] = [this.#record, this.#parameters];
    const sawNothing = context.vector.size === 0 && !context.extraDot && context.valueSelector === undefined;
    // If the read found nothing, a value that has since been created and removed again does not matter.
    if (!record || (!this.hasValue && (sawNothing || record.siblings.length === 0))) return false;
    if (by === 'all' && (sawNothing || hasUnseenWrite(record, context))) return true;
    const hasWritten = (store: StoreId): boolean =>
      hasNewerWriteAt(store, record, context, wallMs) || hasUnseenFieldChangeBy(store, record, context);
    return this.regionalWriters.some(hasWritten) || this.#isRecreatedSince(context);
  }

  /** Applies a partial update, which may create the key. */
  edit(edit: Edit): EditedRecord | EditRejection {
    const edited = editRecord(this.#view, edit, this.#nextWriteStamp(this.#incarnationOf(true)), this.#parameters);
    if (typeof edited === 'string') return edited;
    this.#advance(edited);
    return edited;
  }

  /**
   * Handles an edit that was rejected because the key is absent. If the edit only sets a TTL (a *touch*), that TTL may
   * still be stored, so that concurrent increments that survive the delete will expire. The key stays absent. Returns
   * `undefined` if nothing is written.
   */
  touchDeleted(edit: Edit): EditedRecord | undefined {
    if (!this.#record) return undefined;
    const edited = touchDeleted(this.#view, edit, this.#nextWriteStamp(this.#incarnationOf(false)), this.#parameters);
    if (edited) this.#advance(edited);
    return edited;
  }

  get #view(): KeyView {
    this.#cachedView ??= new KeyView(this.#record ?? EMPTY_RECORD, this.#viewOptions);
    return this.#cachedView;
  }

  /** Whether the value that the client read is gone before its expiry time. The key may have been created again. */
  isDeletedSince(context: Context): boolean {
    const { incarnation } = context;
    if (!incarnation || incarnation.endMs <= this.#parameters.wallMs) return false;
    const seen = coveringVector(context);
    // A store that lacks what the client read cannot tell. Nor does a context that names its value by a digest say what that is.
    const vector = this.#record?.vector ?? EMPTY_VECTOR;
    if (seen.size === 0 || !descends(vector, seen)) return false;
    // Under last writer wins, a delete can hide a concurrent value. A client that has read both has found no value.
    if (descends(context.vector, vector)) return false;
    if (!this.hasValue) return true;
    // The context of one value does not cover the others, of which this store may lack the one that began the incarnation.
    const { extraDot } = context;
    if (extraDot && this.#record?.siblings.some(({ dot, body }) => body && sameDot(dot, extraDot))) return false;
    return this.#incarnationOf(false).firstMs > incarnation.firstMs;
  }

  /**
   * Whether the incarnation that the client read has expired, and the key has been created again. The client would then
   * write content of the old incarnation into the new one.
   */
  #isRecreatedSince({ incarnation }: Context): boolean {
    // `endMs` is the expiry time that the client read, or 0 if it found the key deleted.
    const hasExpired =
      incarnation !== undefined && incarnation.endMs > 0 && incarnation.endMs <= this.#parameters.wallMs;
    return hasExpired && this.hasValue && this.#incarnationOf(false).firstMs > incarnation.firstMs;
  }

  /**
   * Whether this region has set another TTL than the client's, which the client has not seen. The later expiry time
   * would win, so one of the two would silently be lost. Only explicitly set TTLs count.
   */
  #hasOtherTtlSince({ vector }: Context, { body, expiresAtMs }: NewValue): boolean {
    const isUnseen = ({ dot }: CrdtEntry): boolean => !covers(vector, dot) && this.regionalWriters.includes(dot.store);
    const isOther = (change: CrdtEntry): boolean =>
      change.kind === 'ttl' && !change.isDefaultTtl && change.endMs !== nullToNever(expiresAtMs);
    // A context with an empty vector names a single value, and does not show which TTLs its client has seen.
    if (!body || vector.size === 0) return false;
    return this.#record?.changes?.keyLevelChanges.some((change) => isOther(change) && isUnseen(change)) ?? false;
  }

  #replace(
    context: Context | undefined,
    newValue: NewValue,
    causal: CausalMetadata,
    folded?: readonly FoldedSibling[],
  ): void {
    const record = this.#record;
    const rules = this.#parameters;
    const writing = this.#nextWriteStamp(causal.incarnation);
    const { body, contentType, expiresAtMs, session } = newValue;
    const value = { body, contentType, expiresAtMs, session, causal };
    const { dot, wallMs } = writing;
    const mayLeaveMarks = context?.totals?.size || context?.fieldTotals;
    // Only `overwrite` passes on the expiry time of an earlier tombstone.
    const keepsExpiry =
      !body && this.#viewOptions.isLww && record?.siblings.some((one) => !one.body && one.expiresAtMs !== null);
    if ((!record || isPlainRecord(record)) && !mayLeaveMarks && !folded && !keepsExpiry)
      this.#advance({ record: updateRecord(record, context, value, dot, wallMs, rules.ledgerPolicy), dot });
    else this.#advance(overwrite(this.#view, context, value, writing, rules, folded));
  }

  /** Writes `value`, and stores the other values as the plan says. Each rewritten value is a step of its own. */
  #writeKeepingOthers(
    { context, folded, rewritten }: OtherValues,
    value: NewValue,
    readIncarnation: SeenIncarnation | undefined,
  ): void {
    const { compression, session } = this.#parameters;
    const causal = this.#causalMetadataOf(context, value, readIncarnation);
    // The client may have read an edit that has not arrived here. The client's value includes that edit, but the other
    // values do not, so it must still apply to them on arrival. Their `seen` is therefore limited to this record.
    const ofOthers = { ...causal, seen: meet(causal.seen, this.#view.record.vector) };
    // Readers prefer the latest value. `rewritten` lists the preferred value first, so it is written in reverse.
    const values: NewValue[] = rewritten
      .toReversed()
      .map((one) => ({ ...storedFormOf(one, compression), expiresAtMs: one.expiresAtMs, session }));
    const [first = value, ...later] = value.body ? [...values, value] : values;
    this.#replace(context, first, first === value ? causal : ofOthers, folded);
    for (const one of later) this.#replace(EMPTY_CONTEXT, one, one === value ? causal : ofOthers);
  }

  /**
   * Records what the client knew, so that later merges can resolve each field between this write and concurrent
   * changes. causality/causal-metadata.ts explains each property with an example.
   */
  #causalMetadataOf(
    context: Context | undefined,
    { body }: NewValue,
    readIncarnation: SeenIncarnation | undefined,
  ): CausalMetadata {
    const record = this.#record ?? EMPTY_RECORD;
    const incarnation = this.#incarnationOf(body !== null);
    const lacksClientsRead = body && context && !descends(record.vector, coveringVector(context));
    const { isLww } = this.#viewOptions;
    // Under last writer wins, this write supersedes all siblings, seen or not. Suppose that sibling S replaced a write
    // W that has not arrived here. Only S's `seen` records that W is obsolete, so this write inherits S's `seen`.
    const inherited = isLww ? indirectlySeenWrites(record) : undefined;
    const seen = join(computeSeenWrites(record, context, body !== null), inherited ?? EMPTY_VECTOR);
    return {
      incarnation: lacksClientsRead
        ? joinReadIncarnation(incarnation, this.#parameters.wallMs, readIncarnation)
        : incarnation,
      seen,
      disputedPathDigests:
        body && context && record.changes ? findDisputedFields(this.#view, context) : EMPTY_DIGEST_LIST,
      winDigests:
        body && context
          ? collectEarlierWins(record, context, isLww ? seen : EMPTY_VECTOR, () => this.#view)
          : EMPTY_DIGEST_LIST,
      foldedMs: 0,
    };
  }

  /**
   * The incarnation of the next step: a new one if the key is absent and the step `creates` it, else the current one.
   */
  #incarnationOf(creates: boolean): Incarnation {
    const { siblings, changes } = this.#record ?? EMPTY_RECORD;
    const onlySibling = siblings[0];
    const incarnation =
      changes || siblings.length > 1
        ? this.#view.incarnation
        : onlySibling
          ? incarnationOf(onlySibling)
          : EARLIEST_INCARNATION;
    if (!creates || this.hasValue) return incarnation;
    const next = incarnationAfter(incarnation, this.#parameters.wallMs);
    invariant(
      next.firstMs > incarnation.lastMs ||
        incarnation.lastMs === EARLIEST_INCARNATION.lastMs ||
        next.firstMs === TIME_MS_MAX,
      'rule 9 of merging: an incarnation begins after the one before it, whatever the clock says',
    );
    return next;
  }

  #nextWriteStamp(incarnation: Incarnation): WriteStamp {
    const { firstDot, wallMs, session } = this.#parameters;
    return { dot: dotAfter(firstDot, this.#dotsUsed), wallMs, session, incarnation };
  }

  #advance({ record, dot }: WrittenRecord): void {
    this.#record = record;
    this.#cachedView = undefined;
    this.#dotsUsed = dot.sequence - this.#parameters.firstDot.sequence + 1;
  }
}

function sawNoValue({ vector, incarnation }: Context): boolean {
  return vector.size === 0 || (incarnation !== undefined && incarnation.endMs <= EXPIRED_BEFORE_READ);
}

function hasTotals({ totals, fieldTotals }: Context): boolean {
  return Boolean(totals?.size || fieldTotals?.size);
}
