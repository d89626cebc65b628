import { type Context, NOTHING_SEEN } from '../causality/context.ts';
import type { Dot } from '../causality/dot.ts';
import { EMPTY_RECORD, type VersionedRecord } from '../causality/record.ts';
import { type NewValue, updateRecord, type Writing } from '../causality/update.ts';
import type { VersionVector } from '../causality/version-vector.ts';
import { type Edit, isReleasedEdit } from '../edits/edit.ts';
import type { EditRefusal } from '../edits/edit-refusals.ts';
import type { Sequence } from '../ids.ts';
import { overwriteCounter } from '../released/counter.ts';
import { editReleasedRecord } from '../released/edit-record.ts';
import { digestOfValue } from '../shown/contexts.ts';
import { isPlainRecord } from '../shown/key-parts.ts';
import { type Showing, ShownKey } from '../shown/shown-key.ts';
import { isShown, type WholeValue, wholeValuesOf } from '../shown/whole-values.ts';
import { PACKED } from '../wire/packed-value.ts';
import type { WriteRules } from './draft.ts';
import { type EditedRecord, editRecord } from './edit-record.ts';
import { hasSeenUnknownPart, overwrite } from './overwrite.ts';

export interface WriteSetting extends WriteRules {
  /** The dot of the first step. Each further step takes the next sequence. */
  readonly firstDot: Dot;
  readonly wallMs: number;
  /** What the writer's session had seen. */
  readonly session: VersionVector;
  /** Whether all nodes can read records with changes. Until then, records without them are written as release 0.3.0 would. */
  readonly mayWriteChanges: boolean;
}

/**
 * Makes the next record of a key in an eventual namespace, for one write of a client. That write may have several steps, each with a dot of
 * its own. The store keeps only the last record, so the steps take effect together.
 */
export class RecordWriter {
  #record: VersionedRecord | undefined;
  #key: ShownKey | undefined;
  #steps = 0;
  readonly #setting: WriteSetting;
  readonly #showing: Showing;

  constructor(current: VersionedRecord | undefined, setting: WriteSetting) {
    this.#record = current;
    this.#setting = setting;
    this.#showing = {
      nowMs: setting.wallMs,
      isLww: setting.ledgerPolicy !== undefined,
      unpack: setting.packing.unpack,
    };
  }

  get record(): VersionedRecord | undefined {
    return this.#record;
  }

  /** How many dots the write has used. */
  get steps(): number {
    return this.#steps;
  }

  /** Whether the key shows a value. */
  get hasValue(): boolean {
    const record = this.#record;
    return !record || isPlainRecord(record) ? isShown(record, this.#showing) : this.#shown.values.length > 0;
  }

  /** Writes a value, or a tombstone if its body is `null`, in place of what `context` has seen. */
  overwrite(context: Context | undefined, value: NewValue): void {
    if (context?.shownAs !== undefined) {
      const values = wholeValuesOf(this.#shown);
      const at = values.findIndex((one) => digestOfValue(one, this.#showing.unpack) === context.shownAs);
      if (at >= 0 || value.body)
        this.#writeBeside(
          values.filter((_one, index) => index !== at),
          value,
        );
    } else if (value.body && context && this.#record?.changes && hasSeenUnknownPart(this.#shown, context)) {
      this.#writeBeside(wholeValuesOf(this.#shown), value);
    } else this.#replace(context, value);
  }

  edit(edit: Edit): EditedRecord | EditRefusal {
    const apply = this.#writesChanges || !isReleasedEdit(edit) ? editRecord : editReleasedRecord;
    const edited = apply(this.#shown, edit, this.#nextWriting(), this.#setting);
    if (typeof edited === 'string') return edited;
    this.#advance(edited.record);
    return edited;
  }

  get #shown(): ShownKey {
    this.#key ??= new ShownKey(this.#record ?? EMPTY_RECORD, this.#showing);
    return this.#key;
  }

  /** A record with changes proves that the upgrade is finished, even if this node has not heard so yet. */
  get #writesChanges(): boolean {
    return this.#setting.mayWriteChanges || this.#record?.changes !== undefined;
  }

  #replace(context: Context | undefined, value: NewValue): void {
    const [record, writing, rules] = [this.#record, this.#nextWriting(), this.#setting];
    if ((!record || isPlainRecord(record)) && !context?.totals?.size)
      this.#advance(updateRecord(record, context, value, writing.dot, writing.wallMs, rules.ledgerPolicy));
    else if (this.#writesChanges) this.#advance(overwrite(this.#shown, context, value, writing, rules));
    else this.#advance(overwriteCounter(record ?? EMPTY_RECORD, context, value, writing, rules.ledgerPolicy));
  }

  /** Rule 8 of docs/internals/changes.md: makes plain values of `kept`, and writes the client's value beside them. */
  #writeBeside(kept: readonly WholeValue[], value: NewValue): void {
    // The winner is written last, so that it is the latest.
    for (const [at, { body, contentType, expiresAtMs }] of kept.toReversed().entries()) {
      const stored = contentType === PACKED ? { body, contentType } : this.#setting.packing.pack({ body, contentType });
      const plain = { body: stored.body, contentType: stored.contentType, expiresAtMs, session: this.#setting.session };
      this.#replace(at === 0 ? undefined : NOTHING_SEEN, plain);
    }
    if (kept.length === 0) this.#replace(undefined, value);
    else if (value.body) this.#replace(NOTHING_SEEN, value);
  }

  #nextWriting(): Writing {
    const { firstDot, wallMs, session } = this.#setting;
    const dot =
      this.#steps === 0 ? firstDot : { store: firstDot.store, sequence: (firstDot.sequence + this.#steps) as Sequence };
    return { dot, wallMs, session };
  }

  #advance(record: VersionedRecord): void {
    this.#record = record;
    this.#key = undefined;
    this.#steps += 1;
  }
}
