// The fields that only a streamed batch has (`base/streamed-batch.ts`), and the options that they give each call.

import { invalidBody } from '@meridian/core/base/errors';
import type { CallFields } from '@meridian/core/base/streamed-batch';
import { Type } from 'typebox';
import type { RequestOptions } from '../../../../node/service/request.ts';
import { BATCH_OPERATIONS_MAX } from '../../../limits.ts';
import { rejectedOverlapOf } from '../../../request/call.ts';
import { strictModel, stringEnum } from '../../schemas.ts';
import { OverlapField } from '../operations.ts';

export interface WithCall {
  readonly call?: CallFields;
}

export const FOR_THE_CLIENT = 'Only for the TypeScript client, which combines separate calls.';

const COMMON_FIELDS = {
  session: Type.Optional(Type.Integer({ minimum: 0 })),
  lane: Type.Optional(Type.Integer({ minimum: 0, maximum: 999_999_999 })),
  idempotencyKey: Type.Optional(Type.String({ minLength: 1, maxLength: 256 })),
};

export const TransactionCallField = Type.Optional(strictModel('TransactionCall', COMMON_FIELDS));

export const CallField = Type.Optional(
  strictModel(
    'Call',
    {
      ...COMMON_FIELDS,
      context: Type.Optional(Type.String()),
      overlap: OverlapField,
      ifMatch: Type.Optional(Type.String()),
      ifNoneMatch: Type.Optional(stringEnum(['*'])),
      create: Type.Optional(Type.Boolean()),
      raw: Type.Optional(Type.Boolean()),
    },
    { description: FOR_THE_CLIENT },
  ),
);

/** Its presence makes a batch a streamed one. */
export const SessionsField = Type.Optional(
  Type.Array(Type.String(), { minItems: 1, maxItems: BATCH_OPERATIONS_MAX, description: FOR_THE_CLIENT }),
);

/**
 * Checks a batch before any of its calls begins. A condition in `call` must never be dropped.
 * @throws INVALID_BODY
 */
export function checkCallFields(calls: readonly WithCall[], sessions: readonly string[] | undefined): void {
  if (sessions && calls.length === 0) throw invalidBody('A batch with "sessions" needs at least one operation.');
  for (const { call } of calls)
    if (call && (call.session ?? 0) >= (sessions?.length ?? 0))
      throw invalidBody('The field "call" is only for the TypeScript client, and needs an entry in "sessions".');
}

/** The options that a call would have had if it had come alone. `batch` has those of the first session. */
export function optionsOfCall(batch: RequestOptions, sessions: readonly string[], { call }: WithCall): RequestOptions {
  if (!call) return batch;
  const { session = 0, ifMatch, ifNoneMatch, idempotencyKey } = call;
  const rejectsOverlap = rejectedOverlapOf(call.overlap);
  const conditions =
    (ifMatch ?? ifNoneMatch ?? idempotencyKey) === undefined ? undefined : { ifMatch, ifNoneMatch, idempotencyKey };
  if (session === 0 && rejectsOverlap === undefined && !conditions) return batch;
  return { ...batch, session: sessions[session], rejectsOverlap, conditions };
}
