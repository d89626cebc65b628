// The wire form of an edit (a partial update).

import { REMOVE_WITH_LENGTH_MAX } from '../base/request-limits.ts';
import type { Edit } from '../record/edits/edit.ts';
import { AMOUNT_LENGTH_MAX } from '../record/values/amount.ts';
import {
  bytes,
  type Codec,
  converted,
  flag,
  list,
  malformed,
  nullable,
  oneOf,
  orUndefined,
  struct,
  text,
  unused,
  type ValueOf,
  wholeNumber,
} from './codec.ts';

type Ttl = number | null | undefined;

/** A list that is empty if the TTL is unset, because `null` means no expiry. */
const ttl: Codec<Ttl> = converted(list(nullable(wholeNumber), 1), {
  toWire: (ttlMs: Ttl) => (ttlMs === undefined ? [] : [ttlMs]),
  fromWire: ([ttlMs]) => ttlMs,
});

/** All kinds of edit share these positions. */
const sentEdit = struct({
  operands: struct({
    kind: oneOf<Edit['kind']>(['increment', 'increment-fields', 'merge', 'touch']),
    // The amount that an increment adds. Other edits send '0'.
    by: text(AMOUNT_LENGTH_MAX),
    // The lowest allowed result of an increment, or the string that removes a field in a merge.
    minOrRemoveWith: orUndefined(text(REMOVE_WITH_LENGTH_MAX)),
    max: orUndefined(text(32)),
    ttlMs: unused(null),
    // The patch of a merge, or the steps of an increment of fields.
    json: orUndefined(bytes),
  }),
  ttlMs: ttl,
  defaultTtlMs: ttl,
  // Set only by a touch.
  expiresAtMs: orUndefined(wholeNumber),
  type: orUndefined(oneOf(['json', 'hash', 'set'])),
  // A merge may create the key, or an increment requires an integer.
  createsOrRequiresInteger: flag,
});
type SentEdit = ValueOf<typeof sentEdit>;

function toWire(value: Edit): SentEdit {
  const { kind, ttlMs } = value;
  if (kind === 'touch')
    return { operands: { kind, by: '0' }, ttlMs, expiresAtMs: value.expiresAtMs, createsOrRequiresInteger: false };
  const { defaultTtlMs } = value;
  if (kind === 'increment') {
    const [minOrRemoveWith, max] = [value.min?.toString(), value.max?.toString()];
    return {
      operands: { kind, by: String(value.by), minOrRemoveWith, max },
      ttlMs,
      defaultTtlMs,
      createsOrRequiresInteger: value.requiresInteger === true,
    };
  }
  const isMerge = kind === 'merge';
  const [minOrRemoveWith, json] = isMerge ? [value.removeWith, value.patch] : [undefined, value.steps];
  return {
    operands: { kind, by: '0', minOrRemoveWith, json },
    ttlMs,
    defaultTtlMs,
    type: value.type,
    createsOrRequiresInteger: isMerge && value.create === true,
  };
}

function fromWire({ operands, ttlMs, defaultTtlMs, expiresAtMs, type, createsOrRequiresInteger }: SentEdit): Edit {
  const { kind, by, minOrRemoveWith, json } = operands;
  if (kind === 'touch') {
    if (ttlMs === undefined) throw malformed('the TTL of a touch');
    return { kind, ttlMs, expiresAtMs };
  }
  if (kind === 'increment') {
    const [min, max] = [boundOf(minOrRemoveWith), boundOf(operands.max)];
    return { kind, by, requiresInteger: createsOrRequiresInteger, min, max, ttlMs, defaultTtlMs };
  }
  if (!json) throw malformed('the JSON of an edit of fields');
  if (kind === 'increment-fields') return { kind, steps: json, ttlMs, defaultTtlMs, type };
  return {
    kind,
    patch: json,
    removeWith: minOrRemoveWith,
    create: createsOrRequiresInteger,
    ttlMs,
    defaultTtlMs,
    type,
  };
}

function boundOf(sent: string | undefined): number | undefined {
  if (sent === undefined) return undefined;
  const bound = Number(sent);
  if (Number.isNaN(bound) || sent === '') throw malformed('a number as the bound of an increment');
  return bound;
}

export const edit: Codec<Edit> = converted(sentEdit, { toWire, fromWire });
