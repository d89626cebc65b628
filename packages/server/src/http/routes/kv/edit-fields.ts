// The schemas of the fields of a partial update, for `PATCH` requests, batches and transactions.
// The body parser leaves an increment or a merge as a `Buffer` of raw JSON, which these schemas accept as an object.
// `parseEdit` validates its content afterwards.

import { REMOVE_WITH_LENGTH_MAX } from '@meridian/core/base/request-limits';
import { Type } from 'typebox';
import { model, nullable, Ttl } from '../schemas.ts';

/** JavaScript and many JSON parsers round integers beyond these bounds. */
const SafeInteger = (description: string) =>
  Type.Integer({ minimum: Number.MIN_SAFE_INTEGER, maximum: Number.MAX_SAFE_INTEGER, description });

export const Increment = Type.Union(
  [
    Type.Number({
      description:
        'The amount to add. It may have up to 30 digits before the decimal point, and is rounded to 17 after ' +
        'it. A key without a value counts as 0.',
    }),
    model(
      'FieldIncrements',
      {},
      {
        additionalProperties: true,
        description:
          'Increments fields of a JSON object or a hash, as in `{"items":{"tea":2}}`. Each member is an amount ' +
          'or a nested object of the same form. No object may be empty. A missing field counts as 0, and a key ' +
          'without a value is created.',
      },
    ),
  ],
  { title: 'Increment' },
);
export const CreateIfMissing = Type.Boolean({
  description:
    'Lets a merge create a key that has no value. Such a merge also survives a concurrent delete. An ' +
    'increment always does both.',
});
export const FieldRemovalMarker = Type.String({
  pattern: `^[!-~]{1,${REMOVE_WITH_LENGTH_MAX}}$`,
  description: `A string of up to ${REMOVE_WITH_LENGTH_MAX} visible ASCII characters that removes a field in this merge. With it, \`null\` is stored like any other value.`,
});
export const NullableTtl = nullable(Ttl);
export const INCREMENT_BOUND_FIELDS = {
  min: Type.Optional(
    SafeInteger(
      'The lower bound: if the result would be below it, nothing changes. Only in strong namespaces, and ' +
        'not for fields.',
    ),
  ),
  max: Type.Optional(SafeInteger('The upper bound, with the same rules as the lower bound.')),
};
export const Merge = model(
  'MergePatch',
  {},
  {
    additionalProperties: true,
    description:
      'Fields of a JSON object to change, as in RFC 7396: `null` removes a field. Other fields are ' +
      'unchanged. Hash fields take strings, and set members take `true`.',
  },
);
