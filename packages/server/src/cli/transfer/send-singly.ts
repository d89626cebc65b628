// Sends an import's puts as single calls, which the client combines, where a batch will not do. A batch has no operation
// that creates a key, as `import --if-absent` needs. And the previous release rejects a batch that asks for siblings.

import { MeridianRequestError } from '@meridian/client/api/errors';
import type { CreateValueOptions, WriteOptions } from '@meridian/client/api/options';
import type { BatchResult, Written } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { bareMediaType, JSON_MEDIA } from '@meridian/core/base/media-types';
import { isTemporary } from '../../bulk/retry-policy.ts';
import { errorLine } from '../failure-text.ts';
import { INVALID_ROW } from './failed-row.ts';
import { rawFields } from './value-texts.ts';

interface Put extends Pick<CreateValueOptions, 'contentType' | 'encoding' | 'expiresAt'> {
  readonly key: string;
  readonly value: unknown;
  readonly ttl?: number | null;
  readonly context?: string;
}

/** Sends each put as a create. */
export function sendCreates(client: MeridianClient, operations: readonly string[]): Promise<readonly BatchResult[]> {
  return batchResultsOf(operations.map(async (operation) => write(client, 'create', operation)));
}

/** Sends puts that have a context, and keep the values that it does not cover. */
export function sendConcurrentPuts(
  client: MeridianClient,
  operations: readonly string[],
): Promise<readonly BatchResult[]> {
  return batchResultsOf(operations.map(async (operation) => write(client, 'put', operation)));
}

/**
 * Returns the results as a batch would. Throws only if no row can be written: after an
 * error, all rows are sent again, and those that were created would then be reported as existing.
 */
async function batchResultsOf(writes: readonly Promise<Written>[]): Promise<readonly BatchResult[]> {
  const outcomes = await Promise.allSettled(writes);
  const [first] = outcomes;
  if (first?.status === 'rejected' && outcomes.every((one) => one.status === 'rejected' && affectsAllRows(one.reason)))
    throw first.reason;
  return outcomes.map((one) => (one.status === 'fulfilled' ? successResult(one.value) : failureResult(one.reason)));
}

function successResult({ isNew, context, head }: Written): BatchResult {
  return { status: isNew ? 201 : 200, context, ...(head.version !== undefined && { version: head.version }) };
}

/** JSON is sent as its text, because parsing it could round a number. */
function write(client: MeridianClient, call: 'create' | 'put', operation: string): Promise<Written> {
  const { key, value, ttl, expiresAt, contentType, encoding, context } = JSON.parse(operation) as Put;
  const options: WriteOptions = {
    ...(ttl === undefined ? { expiresAt } : { ttlSeconds: ttl }),
    ...(call === 'put' && { context, overlap: 'keep' }),
  };
  if (encoding !== undefined || (contentType !== undefined && bareMediaType(contentType) !== JSON_MEDIA)) {
    const typed = { ...options, contentType, encoding };
    return call === 'put' ? client.put(key, value, typed) : client.create(key, value, typed);
  }
  const json = rawFields(operation, 1, 'value')[0] ?? '';
  return contentType === undefined
    ? client[`${call}Text`](key, json, options)
    : client[`${call}Raw`](key, Buffer.from(json), contentType, options);
}

function affectsAllRows(error: unknown): boolean {
  return (
    isTemporary(error) ||
    (error instanceof MeridianRequestError &&
      ['UNAUTHENTICATED', 'NAMESPACE_NOT_FOUND', 'CONDITION_NEEDS_STRONG_NAMESPACE'].includes(error.code))
  );
}

function failureResult(error: unknown): BatchResult {
  if (error instanceof MeridianRequestError) {
    const { status, code, detail, figures } = error;
    return { status, code, detail, ...(typeof figures.reason === 'string' && { reason: figures.reason }) };
  }
  const detail = errorLine(error);
  return isTemporary(error)
    ? { status: 504, code: 'OUTCOME_UNKNOWN', detail }
    : { status: 400, code: INVALID_ROW, detail };
}
