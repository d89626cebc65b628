import type { AnswerHead } from '@meridian/client/api/types';
import { parseEtags, versionTagOf } from '@meridian/core/base/entity-tags';

/**
 * The entity tag of a version, without the quotes, which shells and JSON would have to escape, and without the suffix that
 * some proxies add.
 */
export function unquotedEtag({ etag }: AnswerHead): string | undefined {
  return etag === undefined ? undefined : versionTagOf(parseEtags(etag)[0] ?? etag);
}
