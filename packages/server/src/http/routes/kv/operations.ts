// The schemas and types of the operations in a batch or a transaction, and helpers that both routes share.
// The operation `touch` changes only a key's TTL.

import type { Edit } from '@meridian/core/record/edits/edit';
import { type TProperties, Type } from 'typebox';
import { JsonWriter } from '../../json/writer.ts';
import { type EditRequestBody, parseEdit } from '../../request/edit.ts';
import type { RequestEnvelope } from '../../request/envelope.ts';
import { Envelope, model, OVERLAPS, Problem, strictModel, stringEnum } from '../schemas.ts';
import {
  CreateIfMissing,
  FieldRemovalMarker,
  INCREMENT_BOUND_FIELDS,
  Increment,
  Merge,
  NullableTtl,
} from './edit-fields.ts';
import { ENVELOPE_FIELDS } from './envelope-fields.ts';

export type RequestedEditOperation = {
  readonly op: 'increment' | 'touch' | 'merge';
  readonly key: string;
} & EditRequestBody;

export type RequestedOperation =
  | { readonly op: 'get'; readonly key: string }
  | ({ readonly op: 'put'; readonly key: string; readonly overlap?: string } & RequestEnvelope)
  | { readonly op: 'delete'; readonly key: string; readonly context?: string; readonly overlap?: string }
  | RequestedEditOperation;

export const ContextField = Type.Optional(Type.String({ description: 'Same as the header `Meridian-Context`.' }));
export const OverlapField = Type.Optional(
  stringEnum(OVERLAPS, { description: 'Same as the header `Meridian-Overlap`.' }),
);

const Result = model(
  'OperationResult',
  {
    status: Type.Integer(),
    ...Type.Partial(Envelope).properties,
    etag: Type.Optional(Type.String({ description: 'The value to use in `ifMatch`. Only in a transaction.' })),
    ...Type.Partial(Type.Pick(Problem, ['code', 'detail'])).properties,
  },
  { additionalProperties: true },
);

export const OperationResults = Type.Array(Result, {
  description:
    'In the order of the operations. Each result has the status and body that the operation would return ' +
    'on its own.',
});

/** The amount that an increment adds if none is specified. */
const DEFAULT_INCREMENT = Buffer.from('1');

/**
 * Builds the schema of an operation. `namePrefix` starts the names of its OpenAPI models, as in `BatchPut`.
 * `commonFields` are added to every kind of operation, and `extraKinds` are further kinds, such as `check`.
 */
export function operationSchema<Sent>(
  namePrefix: 'Batch' | 'Transaction',
  commonFields: TProperties = {},
  extraKinds: Readonly<Record<string, TProperties>> = {},
) {
  const ttl = Type.Optional(NullableTtl);
  const create = Type.Optional(CreateIfMissing);
  // Transactions need a strong namespace, which never keeps two values.
  const overlap = namePrefix === 'Batch' ? { overlap: OverlapField } : undefined;
  const kinds: Readonly<Record<string, TProperties>> = {
    get: {},
    put: { context: ContextField, ...overlap, ...ENVELOPE_FIELDS },
    delete: { context: ContextField, ...overlap },
    increment: { increment: Type.Optional(Increment), ...INCREMENT_BOUND_FIELDS, ttl, create },
    touch: { ttl: NullableTtl },
    merge: { merge: Merge, removeWith: Type.Optional(FieldRemovalMarker), create, ttl },
    ...extraKinds,
  };
  return Type.Unsafe<Sent>({
    title: `${namePrefix}Operation`,
    type: 'object',
    required: ['op'],
    discriminator: { propertyName: 'op' },
    oneOf: Object.entries(kinds).map(([op, fields]) =>
      strictModel(`${namePrefix}${op.charAt(0).toUpperCase()}${op.slice(1)}`, {
        op: stringEnum([op]),
        key: Type.String(),
        ...fields,
        ...commonFields,
      }),
    ),
  });
}

/** @throws INVALID_BODY, VALUE_TOO_LARGE */
export function parseEditOperation(operation: RequestedEditOperation, valueBytesMax: number): Edit | Promise<Edit> {
  return parseEdit(
    operation.op === 'increment' ? { increment: DEFAULT_INCREMENT, ...operation } : operation,
    valueBytesMax,
  );
}

/**
 * Starts the JSON object for an operation's result with its status. The caller adds the other fields and closes the
 * object.
 */
export function beginResultJson(status: number): JsonWriter {
  const body = new JsonWriter();
  body.ascii(`{"status":${status},`);
  return body;
}
