// Prevents routes from silently ignoring a safeguard that they do not support, such as a conditional header or a dry run.
// Example: a client sends a batch with `If-Match`, which batches do not check. The client believes that its writes are
// conditional, so the request is rejected instead of being applied unconditionally.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import type { FastifyContextConfig, FastifyRequest, RouteOptions } from 'fastify';
import { DRY_RUN_FIELDS } from '../request/body-shapes.ts';
import { sessionsInBody } from '../request/call.ts';
import { schemaPropertyNames } from '../request/unknown-names.ts';

declare module 'fastify' {
  interface FastifyContextConfig {
    /** Whether repeating the request is equivalent to sending it once, so that an `Idempotency-Key` is unnecessary. */
    isIdempotent?: boolean | ((request: FastifyRequest) => boolean);
    /**
     * The header `Meridian-Overlap` asks to reject a write if the key was written since the client's read. A route may
     * ignore the header if its writes, given a context, never replace values that the client has not seen.
     */
    keepsUnseenWrites?: boolean;
    /** Set on a `GET` that returns several keys or values, and so has no version to which a condition could apply. */
    readsSeveralValues?: boolean;
    /** Advice on where the route accepts conditions, if not in headers. */
    conditionAdvice?: string;
  }
}

/** Whether a route may ignore a header with this value. */
type IsHarmless = (value: unknown, request: FastifyRequest, config: FastifyContextConfig) => boolean;

const neverHarmless: IsHarmless = () => false;

/** The headers with which clients make a write conditional. */
const CONDITIONS: Readonly<Record<string, IsHarmless>> = {
  'If-Match': neverHarmless,
  'If-None-Match': neverHarmless,
  // `If-Match` takes precedence over this header (RFC 9110, 13.1.4).
  'If-Unmodified-Since': (_time, { headers }) => headers['if-match'] !== undefined,
  'Meridian-Context': neverHarmless,
  // The value `keep` asks for no rejection, so it is no condition.
  'Meridian-Overlap': (overlap, _request, { keepsUnseenWrites = false }) => overlap === 'keep' || keepsUnseenWrites,
  'Idempotency-Key': (_key, request, { isIdempotent = false }) =>
    typeof isIdempotent === 'boolean' ? isIdempotent : isIdempotent(request),
};
/** The headers with which clients guard a read. `If-None-Match` only allows a shorter response. */
const READ_CONDITIONS: typeof CONDITIONS = { 'If-Match': neverHarmless, 'Meridian-Max-Staleness': neverHarmless };
const DRY_RUN_HEADERS = ['meridian-dry-run', 'meridian-dryrun', 'dry-run', 'x-dry-run'];
const READ_METHODS: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS']);

/**
 * Makes a route reject every conditional header that its schema does not declare, and any dry run that it would
 * not notice. Schemas reject unknown parameters and fields, but must allow unknown headers.
 */
export function rejectIgnoredConditions(route: RouteOptions): void {
  const { handler, schema, config = {} } = route;
  const isRead = [route.method].flat().every((method) => READ_METHODS.has(method));
  if (isRead && !config.readsSeveralValues) return;
  const declaredHeaders = schemaPropertyNames(schema?.headers);
  const undeclaredConditions = Object.entries(isRead ? READ_CONDITIONS : CONDITIONS)
    .filter(([name]) => !declaredHeaders.includes(name))
    .map(([name, isHarmless]) => ({ name, header: name.toLowerCase(), isHarmless }));
  const advice = dryRunAdvice(route);
  // `context` is the optional body of a DELETE, and `json` a general JSON body. Their schemas may allow unknown
  // fields, and so would not reject a `dryRun` field.
  const mayAllowUnknownFields = config.body === 'context' || config.body === 'json';
  const fields = mayAllowUnknownFields
    ? DRY_RUN_FIELDS.filter((name) => !schemaPropertyNames(schema?.body).includes(name))
    : [];
  route.handler = function (request, reply) {
    for (const { name, header, isHarmless } of undeclaredConditions) {
      const value = request.headers[header];
      if (value !== undefined && !isHarmless(value, request, config)) throw notSupported(name, config);
    }
    if (request.headers['meridian-session'] && sessionsInBody(request))
      throw notSupported('Meridian-Session', { conditionAdvice: 'Its tokens are those in "sessions".' });
    if (!isRead) rejectMisplacedDryRun(request, fields, advice);
    return handler.call(this, request, reply);
  };
}

function notSupported(parameter: string, { conditionAdvice }: FastifyContextConfig): MeridianError {
  const detail = `This request cannot have the header "${parameter}". Nothing was changed.`;
  return new MeridianError('INVALID_PARAMETER', conditionAdvice ? `${detail} ${conditionAdvice}` : detail, {
    parameter,
  });
}

function dryRunAdvice({ schema }: RouteOptions): string {
  if (schemaPropertyNames(schema?.querystring).includes('dryRun')) return 'Send it as "dryRun" in the query.';
  return schemaPropertyNames(schema?.body).includes('dryRun')
    ? 'Send it as "dryRun" in the body.'
    : 'This call does not support dry runs.';
}

/** @throws INVALID_PARAMETER, INVALID_BODY */
function rejectMisplacedDryRun(request: FastifyRequest, fields: readonly string[], advice: string): void {
  const { headers } = request;
  const body = request.body as Readonly<Record<string, unknown>> | null | undefined;
  const header = DRY_RUN_HEADERS.find((name) => (headers[name] ?? 'false') !== 'false');
  const field = fields.find((name) => body?.[name]);
  if ((header ?? field) === undefined || (request.query as { dryRun?: boolean }).dryRun) return;
  const detail = `A dry run cannot be requested in ${header ? 'a header' : 'the body'}. Nothing was changed. ${advice}`;
  throw header
    ? new MeridianError('INVALID_PARAMETER', detail, { parameter: 'dryRun' })
    : invalidBody(detail, { field: String(field) });
}
