import { CONTENT_TYPE_LENGTH_MAX } from '@meridian/core/base/request-limits';
import { type TSchema, Type } from 'typebox';
import type { EnvelopeField } from '../../request/envelope.ts';
import { AnyValue, COLLECTION_TYPES_DESCRIPTION, nullable, stringEnum, Ttl } from '../schemas.ts';

export const IgnoredField = Type.Optional(
  Type.Unknown({ description: 'Ignored. Accepted so that a response can be sent back as a request.' }),
);

/**
 * The schema of an envelope in a request: the JSON object that wraps a value and its metadata. It accepts all fields of
 * a response, so that a client can send back what it has read.
 */
export const ENVELOPE_FIELDS = {
  value: AnyValue,
  ttl: Type.Optional(
    Type.Union([Ttl, Type.Null({ description: 'The value never expires, even if the namespace has a default.' })]),
  ),
  encoding: Type.Optional(
    stringEnum(['base64'], { description: '`value` contains the bytes to store, encoded as base64.' }),
  ),
  contentType: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: CONTENT_TYPE_LENGTH_MAX,
      pattern: '^[ -~]+$',
      description:
        "The value's media type. Without `encoding`, `value` is a string containing text of this type. " +
        `${COLLECTION_TYPES_DESCRIPTION}`,
    }),
  ),
  expiresAt: Type.Optional(
    nullable(Type.String({ description: 'When the value expires, or `null` for never. Ignored if `ttl` is set.' })),
  ),
  valueContext: Type.Optional(
    Type.String({
      description:
        'The context of one sibling from a response. Without `context`, the write replaces only that sibling.',
    }),
  ),
  time: IgnoredField,
  region: Type.Optional(
    Type.Unknown({
      description:
        'Ignored: it does not choose where the key is written. Accepted so that a response can be sent back as a request.',
    }),
  ),
  conflict: IgnoredField,
  conflicts: IgnoredField,
  overruled: IgnoredField,
  siblings: IgnoredField,
  status: IgnoredField,
  version: IgnoredField,
} satisfies Record<Exclude<EnvelopeField, 'key' | 'context'>, TSchema>;
