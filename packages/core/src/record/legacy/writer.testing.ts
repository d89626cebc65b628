import type { Context } from '../causality/context.ts';
import type { Edit } from '../edits/edit.ts';
import { expiryAfterEdit } from '../edits/edit-value.ts';
import { EMPTY_RECORD, type VersionedRecord } from '../entries/record.ts';
import { type NewValue, updateRecord, type WriteStamp } from '../merge/update.ts';
import { parseAmount } from '../values/amount.ts';
import { isPlainRecord } from '../view/key-parts.ts';
import { shownValues } from '../view/whole-values.ts';
import type { WriteParameters } from '../write/record-writer.ts';
import { incrementRecord, overwriteCounter, touchRecord } from './counter.testing.ts';

/** Stands in for a `RecordWriter`, and makes one put, delete, increment or touch as release 0.3.0 did. */
export class ReleasedWriter {
  record: VersionedRecord | undefined;
  readonly dotsUsed = 1;
  readonly #setting: WriteParameters;
  readonly #writing: Omit<WriteStamp, 'incarnation'>;

  constructor(current: VersionedRecord | undefined, setting: WriteParameters) {
    this.record = current;
    this.#setting = setting;
    this.#writing = { dot: setting.firstDot, wallMs: setting.wallMs, session: setting.session };
  }

  overwrite(context: Context | undefined, value: NewValue): undefined {
    const before = this.record ?? EMPTY_RECORD;
    const { firstDot, wallMs, ledgerPolicy } = this.#setting;
    this.record =
      isPlainRecord(before) && !context?.totals?.size
        ? updateRecord(this.record, context, value, firstDot, wallMs, ledgerPolicy)
        : overwriteCounter(before, context, value, this.#writing, ledgerPolicy);
  }

  edit(edit: Edit): { readonly record: VersionedRecord; readonly expiresAtMs: number | null } {
    const { wallMs, ledgerPolicy, compression } = this.#setting;
    const [shown] = shownValues(this.record, {
      nowMs: wallMs,
      isLww: ledgerPolicy !== undefined,
      decompress: compression.decompress,
    });
    const expiresAtMs = expiryAfterEdit(edit, shown, wallMs);
    if (edit.kind === 'touch') this.record = touchRecord(this.record ?? EMPTY_RECORD, expiresAtMs, this.#writing);
    else if (edit.kind === 'increment')
      this.record = incrementRecord(this.record, parseAmount(String(edit.by)) ?? 0n, expiresAtMs, this.#writing);
    else throw new Error(`Release 0.3.0 kept no record of an edit of kind ${edit.kind}.`);
    return { record: this.record, expiresAtMs };
  }
}
