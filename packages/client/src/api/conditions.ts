// Validates the conditions of a client's write (compare-and-set, idempotency key), and turns them into HTTP headers.

import { parseEtags } from '../../../core/src/base/entity-tags.ts';
import { MeridianRequestError } from './errors.ts';

/** Conditions for a write. Only strong namespaces accept them; others respond with CONDITION_NEEDS_STRONG_NAMESPACE. */
export interface WriteConditions {
  /**
   * The entity tag that the value must have (`head.etag`), several comma-separated tags, or `*` for any live value. An
   * explicit `undefined` is rejected, because it usually comes from a read that found nothing.
   */
  readonly ifMatch?: string | undefined;
  /** The key must have no live value. */
  readonly ifNoneMatch?: '*' | undefined;
  /**
   * 1 to 256 printable ASCII characters. If a write with this idempotency key was applied within the
   * last hour, the server repeats its response, and does not apply the write twice.
   */
  readonly idempotencyKey?: string | undefined;
}

const QUOTED_TAGS = /^[ ,]*(?:(?:W\/)?"[^"]*"[ ,]*)+$/i;
const IDEMPOTENCY_KEY = /^[!-~]([ -~]{0,254}[!-~])?$/;

/** @throws MeridianRequestError INVALID_PARAMETER for an idempotency key that a header cannot carry unchanged */
export function conditionHeaders(conditions: WriteConditions): { readonly [name: string]: string | undefined } {
  const { ifMatch, ifNoneMatch, idempotencyKey } = conditions;
  if (ifMatch === undefined && 'ifMatch' in conditions) {
    const detail =
      'The option `ifMatch` is undefined, so the write would have no condition. Nothing was written. Use `ifNoneMatch: "*"` if the key had no value, or leave `ifMatch` out.';
    throw new MeridianRequestError(400, 'INVALID_PARAMETER', detail, { parameter: 'If-Match' });
  }
  if (idempotencyKey !== undefined && !IDEMPOTENCY_KEY.test(idempotencyKey)) {
    const detail = 'An idempotency key must have 1 to 256 printable ASCII characters, without a space at its ends.';
    throw new MeridianRequestError(400, 'INVALID_PARAMETER', detail, { parameter: 'Idempotency-Key' });
  }
  return {
    'if-match': ifMatch === undefined ? undefined : normalizeEntityTags(ifMatch),
    'if-none-match': ifNoneMatch,
    'idempotency-key': idempotencyKey,
  };
}

/**
 * Normalizes the entity tags for `If-Match`. Adds missing quotes, which a shell may have removed: without
 * them, the tag would match nothing.
 */
function normalizeEntityTags(text: string): string {
  if (!/^[ -~]*$/.test(text)) {
    const detail =
      'An entity tag (ETag) must have printable ASCII characters only. Pass the `head.etag` of a read unchanged.';
    throw new MeridianRequestError(400, 'INVALID_PARAMETER', detail, { parameter: 'If-Match' });
  }
  if (text.trim() === '*') return text;
  if (text.includes('"') && !QUOTED_TAGS.test(text)) {
    const detail = '`ifMatch` must be an entity tag, or several in quotes with commas between them.';
    throw new MeridianRequestError(400, 'INVALID_PARAMETER', detail, { parameter: 'If-Match' });
  }
  const tags = text.includes('"') ? parseEtags(text) : [text];
  return tags.map((tag) => `"${tag}"`).join(', ');
}
