// Interprets HTTP responses: turns error statuses into exceptions, and extracts Meridian's metadata from the headers.

import { problemOf } from '../api/errors.ts';
import type { AnswerHead, Receipt, ValueHead } from '../api/types.ts';
import { decodeBodyText } from '../runtime/utf8.ts';
import type { HttpResponse } from './messages.ts';

/** @throws MeridianRequestError for statuses of 400 and above */
export function ensureSuccess(response: HttpResponse): HttpResponse {
  if (response.status < 400) return response;
  throw problemOf(response);
}

/**
 * Returns `undefined` if the key has no live value.
 * @throws MeridianRequestError for other statuses of 400 and above
 */
export function unlessNotFound(response: HttpResponse): HttpResponse | undefined {
  if (response.status < 400) return response;
  if (response.status === 404 && codeOf(response) === 'KEY_NOT_FOUND') return undefined;
  throw problemOf(response);
}

/**
 * The error code of a response. `problemOf` would parse the response into an `Error`, whose stack trace costs more than
 * the rest of a read.
 */
function codeOf(response: HttpResponse): unknown {
  try {
    return ((response.json ?? JSON.parse(decodeBodyText(response))) as { readonly code?: unknown }).code;
  } catch {
    return undefined;
  }
}

/** The *head* of a response: the metadata in its headers. It may include a `receipt`, a report on how it was served. */
export function headOf(response: HttpResponse): AnswerHead {
  return fillHead({}, response);
}

function fillHead<Head extends { -readonly [Name in keyof AnswerHead]: AnswerHead[Name] }>(
  head: Head,
  response: HttpResponse,
): Head {
  const { headers } = response;
  const [context, etag, region] = [
    headers.get('meridian-context'),
    headers.get('etag'),
    headers.get('meridian-region'),
  ];
  const [version, receipt] = [versionOf(etag ?? undefined), receiptOf(response)];
  if (context !== null) head.context = context;
  if (etag !== null) head.etag = etag;
  if (version !== undefined) head.version = version;
  if (region !== null) head.region = region;
  if (receipt !== undefined) head.receipt = receipt;
  return head;
}

/**
 * Like `headOf`, for a response about a value, where `context` and `etag` are always set. If a proxy removed the ETag,
 * `etag` is the empty tag `""`, which matches no version.
 */
export function valueHeadOf(response: HttpResponse): ValueHead {
  return fillHead({ context: '', etag: '""' }, response);
}

/**
 * Whether the response came from an eventual namespace, whose ETags contain no version. If a proxy has removed the
 * ETag, nothing shows the namespace's mode, and the result is `false`.
 */
export function isOfEventualNamespace({ etag = '""', version }: AnswerHead): boolean {
  return etag !== '""' && version === undefined;
}

/**
 * What the namespace of a read does with concurrent values, if it is known to be eventual. A node shows only the mode
 * for a key that has a value and may have siblings, and a proxy may remove all three headers.
 */
export function conflictSettingOf({ headers }: HttpResponse, head: AnswerHead): string | undefined {
  const isEventual = isOfEventualNamespace(head) || headers.get('meridian-batching')?.startsWith('1');
  return headers.get('meridian-conflict') ?? (isEventual ? 'siblings' : undefined);
}

/**
 * ETags of strong namespaces have the form `"v<version>.<generation>"`. Recreating a namespace raises its generation.
 */
function versionOf(etag: string | undefined): number | undefined {
  const version = /"v(\d+)\./.exec(etag ?? '')?.[1];
  return version === undefined ? undefined : Number(version);
}

export function receiptOf({ headers }: HttpResponse): Receipt | undefined {
  const text = headers.get('meridian-receipt');
  return text === null ? undefined : (JSON.parse(text) as Receipt);
}
