import type { FastifyReply, FastifyRequest } from 'fastify';
import { addWarning } from '../../response/warning.ts';

const VERSION_WARNING =
  'The field "version" is not a condition, and was ignored. Send the "context" that you read, or its ETag in If-Match ("ifMatch" in a transaction).';
const REGION_WARNING =
  'The field "region" does not choose where a key is written, and was ignored. Send the request to a node of that region, or set the "placement" of the namespace.';
const CONDITION_FIELDS = ['context', 'valueContext', 'ifMatch', 'ifNoneMatch'];
const CONDITION_HEADERS = ['if-match', 'if-none-match', 'meridian-context'];

/**
 * Warns about two ignored fields that a client may expect to have an effect: a `version` without any condition, which
 * looks like optimistic locking, and a `region`, which looks like a destination. Neither is rejected, because both are
 * fields of a read response, and programs send back what they have read.
 * @param writes the request's body, or its operations
 */
export function warnOfIgnoredFields(request: FastifyRequest, reply: FastifyReply, writes: readonly unknown[]): void {
  if (writes.some(hasOnlyVersion) && CONDITION_HEADERS.every((name) => request.headers[name] === undefined))
    addWarning(reply.raw, VERSION_WARNING);
  warnOfIgnoredRegion(reply, writes);
}

export function warnOfIgnoredRegion(reply: FastifyReply, writes: readonly unknown[]): void {
  if (writes.some(hasChosenRegion)) addWarning(reply.raw, REGION_WARNING);
}

/** Whether the client set `region` itself. If it had copied the field from a response, `time` would be there too. */
function hasChosenRegion(write: unknown): boolean {
  const fields = write as Readonly<Record<string, unknown>> | null | undefined;
  return fields?.region !== undefined && fields.time === undefined;
}

function hasOnlyVersion(write: unknown): boolean {
  const fields = write as Readonly<Record<string, unknown>> | null | undefined;
  return fields?.version !== undefined && !CONDITION_FIELDS.some((name) => typeof fields[name] === 'string');
}
