import type { FastifyReply, FastifyRequest } from 'fastify';
import { addWarning } from '../../response/warning.ts';

const WARNING =
  'The field "version" is not a condition, and was ignored. Send the "context" that you read, or its ETag in If-Match ("ifMatch" in a transaction).';
const CONDITION_FIELDS = ['context', 'valueContext', 'ifMatch', 'ifNoneMatch'];
const CONDITION_HEADERS = ['if-match', 'if-none-match', 'meridian-context'];

/**
 * Warns if a write has a `version` and no condition, which looks like optimistic locking. It is not rejected, because programs send back
 * what they have read.
 * @param writes the request's body, or its operations
 */
export function warnOfIgnoredVersion(request: FastifyRequest, reply: FastifyReply, writes: readonly unknown[]): void {
  if (writes.some(hasOnlyVersion) && CONDITION_HEADERS.every((name) => request.headers[name] === undefined))
    addWarning(reply.raw, WARNING);
}

function hasOnlyVersion(write: unknown): boolean {
  const fields = write as Readonly<Record<string, unknown>> | null | undefined;
  return fields?.version !== undefined && !CONDITION_FIELDS.some((name) => typeof fields[name] === 'string');
}
