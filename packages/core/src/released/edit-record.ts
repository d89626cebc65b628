import { contextOfOne } from '../causality/context.ts';
import type { VersionedRecord } from '../causality/record.ts';
import { updateRecord, type Writing } from '../causality/update.ts';
import type { WriteRules } from '../changes/draft.ts';
import type { EditedRecord } from '../changes/edit-record.ts';
import { amountText } from '../edits/amount.ts';
import type { Edit, Increment } from '../edits/edit.ts';
import type { EditRefusal } from '../edits/edit-refusals.ts';
import { editValue, expiryAfter, stepOf } from '../edits/edit-value.ts';
import { collectionOf } from '../objects/object-types.ts';
import { isPlainRecord } from '../shown/key-parts.ts';
import type { ShownKey, ShownValue } from '../shown/shown-key.ts';
import { typeOfValue } from '../wire/packed-value.ts';
import { incrementRecord, overwriteCounter, touchRecord } from './counter.ts';

/** Applies an edit as release 0.3.0 does, to a record that it can read. Nodes do so only until the upgrade from that release is finished. */
export function editReleasedRecord(
  key: ShownKey,
  edit: Edit,
  writing: Writing,
  rules: WriteRules,
): EditedRecord | EditRefusal {
  const values = key.showing.isLww ? key.values.slice(0, 1) : key.values;
  if (edit.kind === 'increment') return increment(key, values, edit, writing);
  const [winner] = values;
  if (!winner) return 'absent';
  const expiresAtMs = expiryAfter(edit, winner, writing.wallMs);
  if (edit.kind === 'touch') return { record: touchRecord(key.record, expiresAtMs, writing), expiresAtMs };
  if (collectionOf(typeOfValue(winner))) return 'no-object';
  const edited = editValue(winner, edit, writing.wallMs, rules.packing);
  if (typeof edited === 'string' || !edited.value) return typeof edited === 'string' ? edited : 'no-object';
  // A merge replaces only the winning value. Concurrent values stay, because the client has not seen them.
  const context = values.length > 1 ? contextOfOne(winner) : undefined;
  const value = { ...edited.value, session: writing.session };
  const record: VersionedRecord = isPlainRecord(key.record)
    ? updateRecord(key.record, context, value, writing.dot, writing.wallMs, rules.ledgerPolicy)
    : overwriteCounter(key.record, context, value, writing, rules.ledgerPolicy);
  return { record, expiresAtMs };
}

function increment(
  key: ShownKey,
  values: readonly ShownValue[],
  edit: Increment,
  writing: Writing,
): EditedRecord | EditRefusal {
  const number = values.find((value) => key.amountOf(value, true) !== undefined);
  if (!number && values.length > 0) return 'no-number';
  const before = (number && key.amountOf(number)) ?? 0n;
  const by = stepOf(edit, before);
  if (by === undefined) return 'out-of-range';
  const expiresAtMs = expiryAfter(edit, number, writing.wallMs);
  return {
    record: incrementRecord(key.record, by, expiresAtMs, writing),
    expiresAtMs,
    counter: amountText(before + by),
  };
}
