// The entry point for applying a client's puts, deletes and edits to the record of an eventual key.
// An edit (partial update) adds *changes* (CRDT entries). Among them are *counts*, one store's sum of increments.
// If A's count is 5 and the client saw a *total* of 3, its put leaves a *mark* of 3. Readers subtract it, so 2 survive.
// A key that is created, deleted and created again has had two lifetimes, or *incarnations*.
// A context with `valueSelector` replaces only one of the key's values. It names that value by a digest, or, if
// `valueSelector` is `SELECT_BY_DOT`, by the dot in `extraDot`.
// A context carries the totals of the key's own counter in `totals`, and those of counter fields in `fieldTotals`.
// A *plain* record has only values and tombstones. Only last-writer-wins namespaces have a `ledgerPolicy`.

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
  SELECT_BY_DOT,
  type SeenIncarnation,
} from '../causality/context.ts';
import { type Dot, dotAfter } from '../causality/dot.ts';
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
import { KeyView, type ViewOptions } from '../view/shown-key.ts';
import { isShown } from '../view/whole-values.ts';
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
import { hasUnseenFieldChangeBy, hasUnseenWrite } from './unseen-writes.ts';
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
}

/**
 * Why a put or delete was rejected: another write happened between the client's read and this write (`overtaken`),
 * or the store cannot determine which increments the client has seen (`unknown-counts`).
 */
export type OverwriteRejection = 'overtaken' | 'unknown-counts';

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

  /** Whether the key has a visible value. */
  get hasValue(): boolean {
    const record = this.#record;
    return !record || isPlainRecord(record) ? isShown(record, this.#viewOptions) : this.#view.values.length > 0;
  }

  /**
   * Writes a value, or a tombstone if its body is `null`, replacing what the client has seen. If the store cannot
   * determine what the client has seen, a value is kept as a conflict, and a delete is rejected. With `rejectsOverlap`,
   * a write that would create a conflict is rejected, so that the client can read again.
   */
  overwrite(sentContext: Context | undefined, value: NewValue, rejectsOverlap = false): OverwriteRejection | undefined {
    const record = this.#record ?? EMPTY_RECORD;
    const { firstDot, wallMs } = this.#parameters;
    // A client that may not read the key was given false totals of 0.
    const context = sentContext && withoutHiddenTotals(sentContext, record.vector);
    if (context && rejectsOverlap) {
      if (hasNewerWriteAt(firstDot.store, record, context, wallMs) || this.#isRecreatedSince(context))
        return 'overtaken';
      if (this.#hasShorterTtlSince(context, value)) return 'overtaken';
      // An empty `fieldTotals` means that the client read more counter fields than a context can carry totals for.
      if (context.fieldTotals?.size === 0 && !descends(record.vector, context.vector)) return 'unknown-counts';
    }
    const table = context && record.changes && this.#view.parts.table;
    // Whether the store cannot determine which increments the client has seen.
    const isUnknown =
      table && (hasSeenUnknownPartOfCount(table, context) || mayHaveSeenCounts(table, record.vector, context));
    if (isUnknown && (rejectsOverlap || !value.body)) return 'unknown-counts';
    if (!context || (!isUnknown && context.valueSelector === undefined)) {
      this.#replace(context, value, this.#causalMetadataOf(context, value, context?.incarnation));
      return undefined;
    }

    // The write replaces at most one value, its *target*. The others stay, if possible with the changes folded
    // (applied) into them.
    const mayFold = canFold(this.#view);
    const others =
      context.valueSelector === SELECT_BY_DOT && mayFold && !isUnknown
        ? planOtherValuesByDot(this.#view, context, value.body !== null)
        : planOtherValuesByDigest(this.#view, context.valueSelector, mayFold);
    if (others.isTargetAmbiguous && (rejectsOverlap || !value.body)) return 'overtaken';
    if (rejectsOverlap && !others.isTargetFound && !others.context) return 'overtaken';
    // `planOtherValuesByDigest` returns no context, so the write would replace exactly the changes that this store has.
    // But the client may have read, at another store, increments that have not arrived here, and those need marks too.
    // So build a context that covers the whole record, and also carries the client's totals.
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
   * Whether another write has arrived since the client's read, so that the client's write must fail. If `by` is
   * `region`, this looks only for this store's puts, deletes and field changes. If it is `all`, it looks for any write
   * that has reached this store.
   */
  hasInterveningWrite(context: Context, by: 'region' | 'all'): boolean {
    const [record, { firstDot, wallMs }] = [this.#record, this.#parameters];
    const sawNothing = context.vector.size === 0 && !context.extraDot && context.valueSelector === undefined;
    // If the read found nothing, a value that has since been created and removed again does not matter.
    if (!record || (!this.hasValue && (sawNothing || record.siblings.length === 0))) return false;
    if (by === 'all' && (sawNothing || hasUnseenWrite(record, context))) return true;
    const { store } = firstDot;
    return (
      hasNewerWriteAt(store, record, context, wallMs) ||
      hasUnseenFieldChangeBy(store, record, context) ||
      this.#isRecreatedSince(context)
    );
  }

  /** Applies a partial update. It may create the key, hence the `true` for `#incarnationOf`. */
  edit(edit: Edit): EditedRecord | EditRejection {
    const edited = editRecord(this.#view, edit, this.#nextWriteStamp(this.#incarnationOf(true)), this.#parameters);
    if (typeof edited === 'string') return edited;
    this.#advance(edited);
    return edited;
  }

  /**
   * Handles an edit that was rejected because the key is absent. A TTL change (touch) of a deleted key may still be
   * stored, so that concurrent increments that survive the delete expire. It never creates the key, hence the `false`.
   * Returns `undefined` if nothing is written.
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

  /**
   * Whether the key that the client read has expired, and was created again: its current incarnation started later
   * (`firstMs`). The old content that the client writes back would mix with the changes of the new key.
   */
  #isRecreatedSince({ incarnation }: Context): boolean {
    // `endMs` is the expiry time that the client read, or 0 if it found the key deleted.
    const hasExpired =
      incarnation !== undefined && incarnation.endMs > 0 && incarnation.endMs <= this.#parameters.wallMs;
    return hasExpired && this.hasValue && this.#incarnationOf(false).firstMs > incarnation.firstMs;
  }

  /**
   * Whether, since the client's read, this store has given the key an earlier expiry time than `value`
   * has. The later time of `value` would win, and silently undo that TTL. Default TTLs, which no edit has set
   * explicitly, are ignored.
   */
  #hasShorterTtlSince({ vector }: Context, { body, expiresAtMs }: NewValue): boolean {
    const isUnseen = ({ dot }: CrdtEntry): boolean =>
      dot.store === this.#parameters.firstDot.store && !covers(vector, dot);
    const isShorter = (change: CrdtEntry): boolean =>
      change.kind === 'ttl' && !change.isDefaultTtl && change.endMs < nullToNever(expiresAtMs);
    // A context with an empty vector names a single value, and does not show which TTLs its client has seen.
    if (!body || vector.size === 0) return false;
    return this.#record?.changes?.keyLevelChanges.some((change) => isShorter(change) && isUnseen(change)) ?? false;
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
    if ((!record || isPlainRecord(record)) && !mayLeaveMarks && !folded)
      this.#advance({ record: updateRecord(record, context, value, dot, wallMs, rules.ledgerPolicy), dot });
    else this.#advance(overwrite(this.#view, context, value, writing, rules, folded));
  }

  /** Writes `value` and preserves the other values: `folded` ones keep their dots, `rewritten` ones get new dots. */
  #writeKeepingOthers(
    { context, folded, rewritten }: OtherValues,
    value: NewValue,
    readIncarnation: SeenIncarnation | undefined,
  ): void {
    const { compression, session } = this.#parameters;
    const causal = this.#causalMetadataOf(context, value, readIncarnation);
    // The client may have read an edit that has not arrived here. Its own value includes that edit, but the other
    // values do not. They must not claim to have seen it, or it would not apply to them on arrival.
    const ofOthers = { ...causal, seen: meet(causal.seen, this.#view.record.vector) };
    // The winner is written last, so that it is the latest.
    const values: NewValue[] = rewritten
      .toReversed()
      .map((one) => ({ ...storedFormOf(one, compression), expiresAtMs: one.expiresAtMs, session }));
    const [first = value, ...later] = value.body ? [...values, value] : values;
    this.#replace(context, first, first === value ? causal : ofOthers, folded);
    for (const one of later) this.#replace(EMPTY_CONTEXT, one, one === value ? causal : ofOthers);
  }

  /**
   * What the client knew, for later merges: the writes that it had `seen`, the fields that count as modified although
   * they look unchanged (`disputedPathDigests`), and the field conflicts that earlier puts have won (`winDigests`).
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
    // Under last-writer-wins, this write displaces even siblings that its client has not seen. Such a sibling may have
    // replaced a write that has yet to arrive here. Only the sibling's `seen` records that, so this write inherits it.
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
   * The incarnation that the next step belongs to. That is the current one, unless the key is absent and the step
   * `creates` it. Rule 9 is in docs/internals/changes.md.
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

function hasTotals({ totals, fieldTotals }: Context): boolean {
  return Boolean(totals?.size || fieldTotals?.size);
}
